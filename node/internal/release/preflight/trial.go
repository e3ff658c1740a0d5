package preflight

import (
	"context"
	"errors"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/process/host"
	"github.com/segue-cluster/segue/node/internal/release/answers"
	"github.com/segue-cluster/segue/node/internal/release/trial"
)

// maxCompareBytes is the size at which a request or response takes no further trial.
const maxCompareBytes = 256 << 10

// The bodies of [peer.MethodTrial]. They are part of the wire format.
type (
	// A TrialRequest asks a node to run handlers on copies. It follows a [DryRunRequest] that negotiated the
	// schema versions. Without copies, it asks which changes of behavior the node's release declares as intended.
	TrialRequest struct {
		Copies []TrialCopy `msgpack:"c"`
	}
	// A TrialCopy is a process with the trials to run on it.
	TrialCopy struct {
		Process string        `msgpack:"p"` // address
		Record  []byte        `msgpack:"r"` // empty for a process that each trial creates
		Trials  []trial.Trial `msgpack:"t"`
	}
	// A TrialResponse has the outcomes of as many of the requested trials as fit, at least one, in order.
	TrialResponse struct {
		Outcomes []answers.Outcome `msgpack:"o"`
		Changes  []answers.Change  `msgpack:"c"`
		// Starts is true if the node accepts copies without a record, and the Timer and Loads fields of a trial.
		// Segue 0.3.0 does not.
		Starts bool     `msgpack:"s,omitempty"`
		Inits  []string `msgpack:"i,omitempty"` // the kinds that declare an Init
	}
)

// ServeTrial runs this release's handlers on copies of another node's processes.
func (pf *Checker) ServeTrial(ctx context.Context, from segue.NodeID, q *TrialRequest) (*TrialResponse, error) {
	if len(q.Copies) == 0 {
		return &TrialResponse{Changes: pf.Trials.Changes(), Starts: true, Inits: pf.Trials.Inits()}, nil
	}

	source := host.DryRunPeer(from)
	if !pf.Images.Agreed(source) {
		return nil, fmt.Errorf("no schema versions were negotiated with %s: %w", pf.Peers.NameOf(from), segue.ErrRetry)
	}

	a := &TrialResponse{}
	size := 0
	to := pf.Images.Peer(source)

	for _, c := range q.Copies {
		addr, badAddress := segue.ParseAddress(c.Process)
		r, badRecord := pf.recordOf(c.Record)

		if err := errors.Join(badAddress, badRecord); err != nil {
			return nil, fmt.Errorf("copy of %q: %w: %w", c.Process, err, segue.ErrBadRequest)
		}

		for i := range c.Trials {
			o, err := pf.Trials.Try(ctx, addr, r, &c.Trials[i], to)
			if err != nil {
				return nil, err
			}

			a.Outcomes = append(a.Outcomes, o)
			size += o.Size()

			if size >= maxCompareBytes {
				return a, nil
			}
		}
	}

	return a, nil
}

// recordOf decodes the record of a copy, and returns nil if it has none.
func (pf *Checker) recordOf(encoded []byte) (*handoff.Record, error) {
	if len(encoded) == 0 {
		return nil, nil //nolint:nilnil // without a record, the trial starts from a new process
	}

	r, err := handoff.Sealed{Bytes: encoded}.Record(pf.Images.Now())

	return &r, err
}

// runThere runs trials in the other release, and returns their outcomes in order.
func (c *comparer) runThere(ctx context.Context, list []*comparedTrial) ([]answers.Outcome, error) {
	outcomes := make([]answers.Outcome, 0, len(list))

	for len(outcomes) < len(list) {
		rest := list[len(outcomes):]

		a, err := peer.Ask[TrialResponse](ctx, c.svc.Peers, c.to.Node, peer.MethodTrial, trialRequest(rest))

		switch {
		case err != nil:
			return nil, err
		case len(a.Outcomes) == 0 || len(a.Outcomes) > len(rest):
			return nil, fmt.Errorf("%s returned %d outcomes for %d trials: %w",
				c.svc.Peers.NameOf(c.to.Node), len(a.Outcomes), len(rest), segue.ErrInternal)
		}

		outcomes = append(outcomes, a.Outcomes...)
	}

	return outcomes, nil
}

// trialRequest asks for as many of the first trials as fit.
func trialRequest(list []*comparedTrial) *TrialRequest {
	const overhead = 128 // bytes of a trial beside its message

	q, size := &TrialRequest{}, 0

	for i := 0; i < len(list) && size < maxCompareBytes; i++ {
		t := list[i]
		if i == 0 || t.of != list[i-1].of {
			q.Copies = append(q.Copies, TrialCopy{Process: t.of.addr.String(), Record: t.of.sent})
			size += len(t.of.sent)
		}

		there := t.Trial
		there.Message = t.sent
		last := &q.Copies[len(q.Copies)-1]
		last.Trials = append(last.Trials, there)
		size += overhead + len(t.sent.Bytes)
	}

	return q
}
