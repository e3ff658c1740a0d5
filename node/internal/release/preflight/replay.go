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
	"github.com/segue-cluster/segue/node/internal/release/replay"
)

// maxCompareBytes is the size at which a request or response takes no further replay.
const maxCompareBytes = 256 << 10

// The bodies of [OpReplay]. They are part of the wire format.
type (
	// A ReplayRequest asks a node to run handlers on copies. It follows a [DryRunRequest] that negotiated the
	// schema versions. Without copies, it asks which changes of behavior the node's release declares as intended.
	ReplayRequest struct {
		Copies []ReplayCopy `msgpack:"c"`
	}
	// A ReplayCopy is a process with the replays to run on it.
	ReplayCopy struct {
		Process string          `msgpack:"p"` // address
		Record  []byte          `msgpack:"r"` // empty for a process that each replay creates
		Replays []replay.Replay `msgpack:"t"`
	}
	// A ReplayResponse has the outcomes of as many of the requested replays as fit, at least one, in order.
	ReplayResponse struct {
		Outcomes []answers.Outcome `msgpack:"o"`
		Changes  []answers.Change  `msgpack:"c"`
		// Kept for 0.7.0: Starts is always true, or its owners would not compare new processes and timers.
		Starts bool     `msgpack:"s,omitempty"`
		Inits  []string `msgpack:"i,omitempty"` // the kinds that declare an Init
		// Clock is the node's system clock after the last replay, in Unix nanoseconds.
		Clock int64 `msgpack:"w,omitempty"`
	}
)

// OpReplay is answered by [Checker.ServeReplay].
const OpReplay = peer.Op[ReplayRequest, ReplayResponse](peer.MethodReplay)

// ServeReplay runs this release's handlers on copies of another node's processes.
func (pf *Checker) ServeReplay(ctx context.Context, from segue.NodeID, q *ReplayRequest) (*ReplayResponse, error) {
	if len(q.Copies) == 0 {
		return &ReplayResponse{Changes: pf.Replays.Changes(), Starts: true, Inits: pf.Replays.Inits()}, nil
	}

	source := host.DryRunPeer(from)
	if !pf.Images.Agreed(source) {
		return nil, fmt.Errorf("no schema versions were negotiated with %s: %w", pf.Peers.NameOf(from), segue.ErrRetry)
	}

	a := &ReplayResponse{}
	size := 0
	to := pf.Images.Peer(source)

	for _, c := range q.Copies {
		addr, badAddress := segue.ParseAddress(c.Process)
		r, badRecord := pf.recordOf(c.Record)

		if err := errors.Join(badAddress, badRecord); err != nil {
			return nil, fmt.Errorf("copy of %q: %w: %w", c.Process, err, segue.ErrBadRequest)
		}

		for i := range c.Replays {
			o, err := pf.Replays.Try(ctx, addr, r, &c.Replays[i], to)
			if err != nil {
				return nil, err
			}

			a.Outcomes = append(a.Outcomes, o)
			a.Clock = pf.Time.Read().Wall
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
		return nil, nil //nolint:nilnil // without a record, the replay starts from a new process
	}

	r, err := handoff.Sealed{Bytes: encoded}.Record(pf.Images.Now())

	return &r, err
}

// runThere runs replays in the other release, and returns their outcomes in order.
func (b *batch) runThere(ctx context.Context, list []*comparedReplay) ([]answers.Outcome, error) {
	c, outcomes := b.comparer, make([]answers.Outcome, 0, len(list))

	for len(outcomes) < len(list) {
		rest := list[len(outcomes):]

		var a *ReplayResponse

		err := b.ask(func() (err error) {
			a, err = OpReplay.Ask(ctx, c.svc.Peers, c.to.Node, replayRequest(rest))
			if err == nil {
				b.clocks = clockReading{there: a.Clock, here: c.svc.Time.Read().Wall}
			}

			return err
		})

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

// replayRequest builds a request for the leading replays of list, until its size reaches maxCompareBytes.
func replayRequest(list []*comparedReplay) *ReplayRequest {
	const overhead = 128 // bytes of a replay beside its message

	q, size := &ReplayRequest{}, 0

	for i := 0; i < len(list) && size < maxCompareBytes; i++ {
		t := list[i]
		if i == 0 || t.of != list[i-1].of {
			q.Copies = append(q.Copies, ReplayCopy{Process: t.of.addr.String(), Record: t.of.sent})
			size += len(t.of.sent)
		}

		there := t.Replay
		there.Message = t.sent
		last := &q.Copies[len(q.Copies)-1]
		last.Replays = append(last.Replays, there)
		size += overhead + len(t.sent.Bytes)
	}

	return q
}
