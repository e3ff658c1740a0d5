package router

import (
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
)

// Each call in flight has its own client session. A released session is reused, unless the outcome of its last
// request is unknown.
func TestLanes(t *testing.T) {
	t.Parallel()

	l := NewSessions(7)
	addr := segue.Address{Kind: "k", Key: "1"}
	other := segue.Address{Kind: "k", Key: "2"}
	now := time.Now()

	first, second := l.take(addr, 64), l.take(addr, 64)
	if l.id(first) == l.id(second) || l.id(first)[0] != handoff.ClientLane || first.next != 1 {
		t.Errorf("two calls in flight have the lanes %v and %v, want two new ones", first, second)
	}

	if want := segue.ShardOf(addr, 64); first.shard != want || second.shard != want {
		t.Errorf("the lanes lead to the shards %d and %d, want %d", first.shard, second.shard, want)
	}

	l.done(addr, first, now, nil)

	if x := l.take(other, 64); x == first {
		t.Error("a lane was given to another process")
	}

	if x := l.take(addr, 64); x != first || x.next != 2 {
		t.Errorf("the next call has %v, want the lane that was given back", x)
	}

	l.done(addr, first, now, segue.ErrMailboxFull)

	if x := l.take(addr, 64); x != first || x.next != 3 {
		t.Errorf("after a refusal there is %v, want the same lane and the next number", x)
	}

	l.done(addr, first, now, segue.ErrOutcomeUnknown)
	l.done(addr, second, now, nil)

	if x, y := l.take(addr, 64), l.take(addr, 64); x != second || y == first {
		t.Errorf("the next calls have %v and %v, want the other lane and a new one", x, y)
	}

	for _, err := range []error{segue.ErrInternal, segue.ErrTooLarge, segue.ErrDeadline, segue.ErrBusy} {
		x := l.take(other, 64)
		l.done(other, x, now, err)

		if l.take(other, 64) == x {
			t.Errorf("after %q the next call has the same lane", err)
		}
	}

	if next := NewSessions(8); next.id(next.take(addr, 64)) == l.id(first) {
		t.Error("another start of a node has the same lane")
	}
}

func TestLanesAreForgotten(t *testing.T) {
	t.Parallel()

	l := NewSessions(7)
	addr, now := segue.Address{Kind: "k", Key: "1"}, time.Now()
	old := l.take(addr, 64)
	young := l.take(addr, 64)
	busy := l.take(addr, 64)
	l.done(addr, old, now, nil)
	l.done(addr, young, now.Add(time.Minute), nil)

	l.Sweep(now.Add(SessionIdle))

	if x := l.take(addr, 64); x != young {
		t.Errorf("after the sweep there is %v, want the younger lane", x)
	}

	l.done(addr, young, now, nil)
	l.done(addr, busy, now, nil)
	l.Sweep(now.Add(SessionIdle))

	for i := range l.rows {
		if n := l.rows[i].to.Len(); n != 0 {
			t.Errorf("%d processes are left, want none", n)
		}
	}
}
