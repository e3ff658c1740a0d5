package preflight

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/job"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/process/statescan"
)

const (

	// The pause of a state above maxRehearsedBytes is estimated with pausePerByte, because copying it for a rehearsal
	// would itself pause the process for long.
	maxRehearsedBytes = 64 << 20
	pausePerByte      = 50 * time.Nanosecond
)

// The bodies of [OpMeasure]. They are part of the wire format.
type (
	// MeasureRequest asks an owner how long its oversized processes, those above [statescan.OversizedBytes], would
	// pause in a move.
	MeasureRequest struct {
		To segue.NodeID `msgpack:"t"`
	}
	// MeasureResponse lists oversized processes.
	MeasureResponse struct {
		Heavy []oversized `msgpack:"h"` // the largest first, at most [maxFailures]
	}
	oversized struct {
		Process string `msgpack:"p"` // address
		Bytes   uint64 `msgpack:"b"`
		Pause   int64  `msgpack:"d"` // nanoseconds, predicted
		Stays   string `msgpack:"s"` // why it cannot move, "" if it can
	}
)

// oversizedProcesses lists the oversized processes on all sources of a rollout, largest first.
func (pf *Checker) oversizedProcesses(ctx context.Context, release string) ([]admin.HeavyProcess, error) {
	from, to := pf.Peers.SplitByRelease(release)
	if len(to) == 0 {
		return nil, nil // another check refuses a rollout without targets
	}

	end := job.Step(ctx, func(ctx context.Context) string { return pf.measureProgress(ctx, from) })
	defer end()

	answers, err := peer.All(ctx, from, func(ctx context.Context, i int, owner ownership.Member) (*MeasureResponse, error) {
		a, err := askSource(ctx, pf, owner.Node, func() (*MeasureResponse, error) {
			return OpMeasure.Ask(ctx, pf.Peers, owner.Node, &MeasureRequest{To: to[i%len(to)].Node})
		})
		if err != nil {
			return nil, fmt.Errorf("estimate process sizes: %w", err)
		}

		return a, nil
	})
	if err != nil {
		return nil, err
	}

	var list []admin.HeavyProcess

	for i, a := range answers {
		for _, p := range a.Heavy {
			list = append(list, heavyProcess(from[i], p))
		}
	}

	slices.SortFunc(list, func(a, b admin.HeavyProcess) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Process, b.Process))
	})

	return list, nil
}

func heavyProcess(owner ownership.Member, p oversized) admin.HeavyProcess {
	kind, _, _ := strings.Cut(p.Process, "/")

	return admin.HeavyProcess{
		Process: p.Process, Kind: kind, Node: owner.Name, Bytes: p.Bytes, Stays: p.Stays,
		PauseMS: float64(p.Pause) / float64(time.Millisecond),
	}
}

// OpMeasure is answered by [Checker.ServeMeasure].
const OpMeasure = peer.Op[MeasureRequest, MeasureResponse](peer.MethodMeasure)

// ServeMeasure lists the oversized processes that this node owns. It rehearses the largest movable process of each
// kind, and extrapolates the pauses of the others.
func (pf *Checker) ServeMeasure(ctx context.Context, q *MeasureRequest) (*MeasureResponse, error) {
	found, err := statescan.Oversized(ctx, pf.Host, &pf.unmeasured)
	if err != nil {
		return nil, err
	}

	list := make([]oversized, len(found))
	for i, e := range found {
		list[i] = oversized{Process: e.Addr.String(), Bytes: uint64(e.Bytes)}
	}

	slices.SortFunc(list, func(a, b oversized) int { return cmp.Compare(b.Bytes, a.Bytes) })
	list = list[:min(len(list), maxFailures)]

	type measured struct {
		oversized

		guess float64 // the estimated size before the measurement
	}

	tried := map[string]measured{} // by kind

	a := &MeasureResponse{}

	for i := range list {
		p := &list[i]
		kind, _, _ := strings.Cut(p.Process, "/")
		guess := float64(p.Bytes)

		if like, ok := tried[kind]; ok {
			share := guess / like.guess
			p.Bytes, p.Pause = uint64(share*float64(like.Bytes)), int64(share*float64(like.Pause))
		} else if err := pf.measure(ctx, q.To, p); err != nil {
			return nil, err
		} else if p.Stays == "" && guess <= maxRehearsedBytes {
			tried[kind] = measured{*p, guess}
		}

		if p.Stays != "" || p.Bytes > statescan.OversizedBytes {
			a.Heavy = append(a.Heavy, *p)
		}
	}

	return a, nil
}

// measure rehearses one process with a node, and sets its size and a conservative prediction of its pause.
func (pf *Checker) measure(ctx context.Context, to segue.NodeID, p *oversized) error {
	addr, err := segue.ParseAddress(p.Process)
	if err != nil {
		return err
	}

	x, done, err := pf.newRehearser(ctx, nil, ownership.Move{To: to})
	if err != nil {
		return err
	}
	defer done()

	if pf.Images.Peer(x.to).Restarts(addr.Kind) || p.Bytes > maxRehearsedBytes {
		p.Pause = int64(min(p.Bytes, wire.MaxState)) * int64(pausePerByte)

		return nil
	}

	c, ok, err := x.prepare(ctx, addr)

	switch {
	case err != nil:
		return err
	case len(x.failures) > 0:
		p.Stays = x.failures[0].Class + ": " + x.failures[0].Reason // package scrub recognizes the class

		return nil
	case !ok: // it has ended, or was too busy
		return fmt.Errorf("%s could not be copied: %w", addr, segue.ErrRetry)
	}

	began := time.Now()
	_, err = x.try(ctx, []rehearsed{c})
	p.Bytes, p.Pause = uint64(len(c.record)), int64(c.pause+time.Since(began))

	return err
}

// CheckSizes refuses a rollout if there are oversized processes that the operator has not accepted.
func (pf *Checker) CheckSizes(ctx context.Context, r admin.StartRequest) error {
	again := false
	pf.Cluster.Table(func(t *ownership.Table) { _, again = t.Requested(r.RequestID) })

	if again {
		return nil
	}

	list, err := pf.oversizedProcesses(ctx, r.To)
	if err != nil {
		return err
	}

	if errs := accepted(list, time.Duration(r.AcceptPauseMS)*time.Millisecond, r.MaxQuarantined); len(errs) > 0 {
		return fmt.Errorf("rollout to %s: %w: %w", r.To, segue.ErrRefused, errors.Join(errs...))
	}

	return nil
}

// accepted returns why a rollout may not begin, given what the operator accepts.
func accepted(list []admin.HeavyProcess, pause time.Duration, stay *int) []error {
	var (
		errs   []error
		longer []string
		stays  []string
		why    string // why the first process in stays cannot move
		most   time.Duration
	)

	for _, p := range list {
		d := time.Duration(p.PauseMS * float64(time.Millisecond))

		switch {
		case p.Stays != "":
			stays, why = append(stays, p.Process), cmp.Or(why, p.Stays)
		case d > pause:
			longer = append(longer, p.Process)
			most = max(most, d)
		}
	}

	if len(longer) > 0 {
		errs = append(errs, fmt.Errorf("%s without containers would pause for up to %v: accept that with --accept-pause %v, or "+
			"keep the growing parts of the state in a section.Map", some(longer), most.Round(time.Millisecond), roundUp(most)))
	}

	if len(stays) > 0 && (stay == nil || *stay < len(stays)) {
		errs = append(errs,
			fmt.Errorf("%s cannot move and would be quarantined: accept that with --max-quarantined %d, or fix the cause: %s",
				some(stays), len(stays), why))
	}

	return errs
}

// roundUp suggests a limit for a predicted pause, with a margin so that the next prediction stays within it.
func roundUp(d time.Duration) time.Duration {
	return (2*d + 100*time.Millisecond).Truncate(100 * time.Millisecond)
}

// some formats the first three names and the number of the others.
func some(names []string) string {
	if more := len(names) - 3; more > 0 {
		return fmt.Sprintf("%s and %d others", strings.Join(names[:3], ", "), more)
	}

	return strings.Join(names, ", ")
}
