package host

import (
	"cmp"
	"container/heap"
	"context"
	"runtime"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node/internal/core/wake"
)

// timer is a message that a process sends to itself later.
type timer struct {
	p     *process
	id    string
	due   int64 // by the node's clock
	body  handoff.Body
	index int // in the heap, -1 if it is not there

	postponed int64 // until when it has no turn, even if an activation arms it again; by the node's clock

	deadline int64  // by the cluster's time, in Unix nanoseconds; 0 if unknown
	cause    cause  // of its turn
	order    uint64 // ranks timers that are due together; 0 until it is first armed

	bare      bool // it came without a [timerDetail], so its cause is known only here
	began     bool // it has had a turn, so it holds up no equal timer
	held      bool // it is due but may have crashed a node, so it fires only once the retry is recorded
	abandoned bool // it has crashed too many nodes, and must not run again
}

// compare orders timers as they fire.
func (t *timer) compare(other *timer) int {
	return cmp.Or(cmp.Compare(t.due, other.due), cmp.Compare(t.order, other.order))
}

// overtakes reports whether an equal timer that was set earlier has yet to begin. The mailbox knows only the IDs of timers, so a turn
// may have been queued for one that t has replaced. The lock of its process is held.
func (t *timer) overtakes() bool {
	for _, other := range t.p.timers {
		if other.due == t.due && other.order < t.order && !other.began {
			return true
		}
	}

	return false
}

// timers fires the timers of all processes of the node from one goroutine.
type timers struct {
	now  clock.Clock
	fire func(shard segue.ShardID, addr segue.Address, id string)

	mu   sync.Mutex // guards the fields below
	heap timerHeap
	last uint64 // the latest order
	wake chan struct{}
}

func newTimers(now clock.Clock, fire func(segue.ShardID, segue.Address, string)) *timers {
	return &timers{now: now, fire: fire, wake: make(chan struct{}, 1)}
}

// arm puts a timer into the queue. Arming one that is there moves it.
func (t *timers) arm(x *timer) {
	t.mu.Lock()
	if x.order == 0 {
		t.last++
		x.order = t.last
	}

	if x.index >= 0 && x.index < len(t.heap) && t.heap[x.index] == x {
		heap.Fix(&t.heap, x.index)
	} else {
		heap.Push(&t.heap, x)
	}
	first := t.heap[0] == x
	t.mu.Unlock()

	if first {
		wake.Signal(t.wake)
	}
}

// disarm takes a timer out of the queue, if it is there.
func (t *timers) disarm(x *timer) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if x.index >= 0 && x.index < len(t.heap) && t.heap[x.index] == x {
		heap.Remove(&t.heap, x.index)
	}
}

// fireBatch bounds the workers that due timers add to the scheduler's queue at once.
const fireBatch = 256

// run fires due timers until ctx is done. A fired timer leaves the queue, but stays in its process until its turn
// runs.
func (t *timers) run(ctx context.Context) {
	sleep := time.NewTimer(0)
	defer sleep.Stop()

	for {
		due, wait := t.due()
		for i, x := range due {
			t.fire(x.p.shard, x.p.Addr, x.id)

			if (i+1)%fireBatch == 0 {
				runtime.Gosched()
			}
		}

		sleep.Reset(wait)

		select {
		case <-sleep.C:
		case <-t.wake:
		case <-ctx.Done():
			return
		}
	}
}

// due removes the due timers from the queue, and returns them with the time until the next one.
func (t *timers) due() (due []*timer, wait time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()

	now := t.now()

	for len(t.heap) > 0 && t.heap[0].due <= now {
		due = append(due, heap.Pop(&t.heap).(*timer))
	}

	if len(t.heap) == 0 {
		return due, time.Hour
	}

	return due, time.Duration(t.heap[0].due - now)
}

// timerHeap implements heap.Interface.
type timerHeap []*timer

func (h *timerHeap) Len() int           { return len(*h) }
func (h *timerHeap) Less(i, j int) bool { return (*h)[i].compare((*h)[j]) < 0 }
func (h *timerHeap) Swap(i, j int) {
	s := *h
	s[i], s[j] = s[j], s[i]
	s[i].index, s[j].index = i, j
}

// Push implements heap.Interface.
func (h *timerHeap) Push(x any) {
	t := x.(*timer)
	t.index = len(*h)
	*h = append(*h, t)
}

// Pop implements heap.Interface.
func (h *timerHeap) Pop() any {
	old := *h
	x := old[len(old)-1]
	old[len(old)-1] = nil
	x.index = -1
	*h = old[:len(old)-1]

	return x
}

// RunTimers fires due timers until ctx ends.
func (h *Host) RunTimers(ctx context.Context) { h.timers.run(ctx) }
