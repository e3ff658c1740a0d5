package host

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
)

// Timers fire once, in order, when they are due. A disarmed timer does not fire, and a rearmed one fires at its
// new time.
func TestTimers(t *testing.T) {
	t.Parallel()

	var clock int64

	x := newTimers(func() int64 { return clock }, nil)
	all := make([]*timer, 100)

	for i, at := range rand.Perm(len(all)) {
		all[at] = &timer{id: "t", due: int64(at), index: -1}
		x.arm(all[at])

		if i%10 == 0 {
			x.arm(all[at]) // it is there
		}
	}

	x.disarm(all[3])
	x.disarm(all[3])

	all[4].due = 1000
	x.arm(all[4])

	clock = 49
	due, wait := x.due()

	if len(due) != 48 || wait != 1 {
		t.Errorf("%d timers are due and the next in %v, want 48 and 1ns", len(due), wait)
	}

	for i, d := range due {
		if d == all[3] || d == all[4] || (i > 0 && d.due < due[i-1].due) || d.index != -1 {
			t.Errorf("timer %d that is due is %+v", i, d)
		}

		x.disarm(d) // it has fired
	}

	clock = 999
	due, wait = x.due()
	if len(due) != 50 || wait != 1 {
		t.Errorf("%d timers are due and the next in %v, want 50 and 1ns", len(due), wait)
	}

	clock = 1000
	due, wait = x.due()
	if len(due) != 1 || due[0] != all[4] || wait != time.Hour {
		t.Errorf("due are %+v, the next in %v, want the one that was moved and nothing more", due, wait)
	}
}

// A timer that is armed while the others sleep long wakes them up.
func TestTimersWakeUp(t *testing.T) {
	t.Parallel()

	var clock atomic.Int64

	fired := make(chan string, 10)
	x := newTimers(clock.Load, func(_ segue.ShardID, _ segue.Address, id string) { fired <- id })

	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan struct{})

	go func() {
		defer close(ended)
		x.run(ctx)
	}()

	x.arm(&timer{p: &process{}, id: "far", due: int64(time.Hour), index: -1})
	x.arm(&timer{p: &process{}, id: "now", due: 0, index: -1})

	select {
	case id := <-fired:
		if id != "now" {
			t.Errorf("%q fired, want now", id)
		}
	case <-time.After(10 * time.Second):
		t.Error("nothing fired within 10s")
	}

	cancel()

	select {
	case <-ended:
	case <-time.After(10 * time.Second):
		t.Error("run did not end within 10s")
	}

	if len(fired) != 0 {
		t.Errorf("%q fired too", <-fired)
	}
}
