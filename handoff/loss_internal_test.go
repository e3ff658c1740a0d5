package handoff

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// slowArbiter delays the recording of a loss until it is released, and signals each attempt to open a session.
type slowArbiter struct {
	Arbiter

	reported, record, opened chan struct{}
}

func (a *slowArbiter) ReportLoss(ctx context.Context, _ Loss) error {
	close(a.reported)

	select {
	case <-a.record:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (a *slowArbiter) Open(ctx context.Context, _ Session, _ []ShardEpoch) ([]bool, error) {
	close(a.opened)
	<-ctx.Done()

	return nil, context.Cause(ctx)
}

// idleHost does nothing.
type idleHost struct{ Host }

func (idleHost) Do([]Effect, *view.View) {}

// A shard does not move before its losses are recorded. In a new epoch the report would be refused, hiding the loss.
func TestNoMoveBeforeALossIsRecorded(t *testing.T) {
	t.Parallel()

	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()

	a := &slowArbiter{reported: make(chan struct{}), record: make(chan struct{}), opened: make(chan struct{})}

	d, err := NewDriver(Config{
		Self: pairTarget, Shards: 1, Host: idleHost{}, Arbiter: a, Moment: func() Moment { return Moment{Now: 1, Lease: true} },
		Dial: func(context.Context, segue.NodeID) (net.Conn, error) { return nil, errors.New("nobody answers") },
	})
	if err != nil {
		t.Fatal(err)
	}

	done := make(chan error, 1)

	go func() { done <- d.Run(ctx) }()

	s := Session{ID: 5, From: pairSource, To: pairTarget, Index: 2}
	d.Applied(0, view.View{Index: 2, Owner: pairSource, Epoch: 1, Session: s, LastSession: 5})

	for _, f := range []Frame{
		{Kind: FrameHello, Session: 5, Index: 2},
		{Kind: FrameRoster, Session: 5, Names: []string{donor.String()}},
	} {
		d.with(0, func(r *Replica, at Moment, out *Effects) { r.Frame(&f, at, out) })
	}

	d.Applied(0, view.View{
		Index: 3, Owner: pairTarget, Epoch: 3, LastSession: 5, Recovered: true, Known: 1, Assigned: Peer{Node: segue.NodeID{3}, Inc: 3},
	})

	wait := func(c <-chan struct{}, what string) {
		t.Helper()

		select {
		case <-c:
		case <-ctx.Done():
			t.Fatalf("%s: timed out", what)
		}
	}

	wait(a.reported, "the report of the loss")
	d.openSessions()

	select {
	case <-a.opened:
		t.Error("a session is opened before the loss is recorded")
	default:
	}

	d.Inspect(0, func(r *Replica) {
		if r.Role() != Owner {
			t.Errorf("role = %s before the loss is recorded, want %s", r.Role(), Owner)
		}
	})

	close(a.record)
	wait(a.opened, "a session after the loss is recorded")
	cancel()

	if err := <-done; err != nil {
		t.Errorf("Run() = %v", err)
	}
}
