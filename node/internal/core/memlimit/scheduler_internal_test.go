//go:build scenarios

package memlimit

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"sort"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/internal/base/runqueue"
	"github.com/segue-cluster/segue/internal/base/throttle"
)

const (
	ms       = time.Millisecond
	sec      = time.Second
	loadTime = 20 * sec
	procs    = 2
)

// A scheduler is a deterministic model of processors with one queue. Goroutines that wake pass that queue too, and so
// does the probe of a reading, which therefore shows a change late.
type scheduler struct {
	now     time.Duration
	events  []event // the latest first
	queue   []func()
	running int
	rand    *rand.Rand

	probing    bool
	sent, last time.Duration
	probed     func()
}

type event struct {
	at time.Duration
	do func()
}

func (s *scheduler) after(d time.Duration, do func()) {
	i := sort.Search(len(s.events), func(i int) bool { return s.events[i].at <= s.now+d })
	s.events = slices.Insert(s.events, i, event{s.now + d, do})
}

func (s *scheduler) compute(d time.Duration, then func()) {
	s.queue = append(s.queue, func() {
		s.after(min(d, runqueue.TimeSlice)+20*time.Microsecond, func() {
			s.running--

			if d > runqueue.TimeSlice {
				s.compute(d-runqueue.TimeSlice, then)
			} else {
				then()
			}
		})
	})
}

func (s *scheduler) step() {
	e := s.events[len(s.events)-1]
	time.Sleep(e.at.Truncate(10*ms) - s.now.Truncate(10*ms)) // simulated, for the rates of the slots

	s.events, s.now = s.events[:len(s.events)-1], e.at
	e.do()

	for s.running < procs && len(s.queue) > 0 {
		i := s.rand.IntN(len(s.queue)/3 + 1) // the Go scheduler's local queues let goroutines overtake
		next := s.queue[i]
		s.queue = slices.Delete(s.queue, i, i+1)
		s.running++

		next()
	}
}

// regulate takes readings as [runqueue.Meter] does, and has p act on them.
func (s *scheduler) regulate(p *Processors) {
	began, before := s.now, len(s.queue)
	done := false

	s.probed = func() {
		if done {
			return
		}

		r := &p.regulator
		r.Runnable, r.Delay = min(before, len(s.queue))+min(before, 1), max(s.last, s.now-s.sent)
		r.elapsed, r.watched = busyPause+s.now-began, busyPause+s.now-began
		done = true

		p.adjust()
		s.after(busyPause, func() { s.regulate(p) })
	}

	if !s.probing {
		s.probing, s.sent = true, s.now
		s.compute(0, func() {
			s.probing, s.last = false, s.now-s.sent
			s.probed()
		})
	}

	s.after(100*ms, s.probed)
}

// A load is the work of one handler, or of goroutines that no limit applies to.
type load struct {
	priority      Priority // zero for none
	from          time.Duration
	until         time.Duration // default: loadTime
	cheap         time.Duration // runs that begin before this time do not compute
	rate          int           // runs a second, whether or not earlier ones have ended
	wave          int           // or runs that start together, once the previous ones have ended
	pause         time.Duration // between waves
	wait, compute time.Duration // of each run; the wait varies by half
	helpers       int           // further goroutines of each run that compute as much
}

// A client offers a load until [loadTime].
type client struct {
	load

	s     *scheduler
	slots *throttle.Slots
	rand  *rand.Rand
	open  int
	took  []time.Duration
}

func (c *client) offer() {
	if c.s.now > cmp.Or(c.until, loadTime) {
		return
	}

	if c.rate > 0 {
		c.start()
		c.s.after(time.Duration(c.rand.ExpFloat64()*float64(sec)/float64(c.rate)), c.offer)
	}

	for range c.wave {
		c.start()
	}
}

func (c *client) start() {
	began, wait := c.s.now, time.Duration(float64(c.wait)*(0.5+c.rand.Float64()))
	left, cost := 1+c.helpers, c.compute

	if began < c.cheap {
		cost = 0
	}

	computed := func() {
		left--
		if left > 0 {
			return
		}

		c.took = append(c.took, c.s.now-began)
		c.slots.Leave()

		c.open--
		if c.open == 0 && c.wave > 0 {
			c.s.after(c.pause, c.offer)
		}
	}

	c.open++
	c.s.compute(0, func() {
		c.slots.Enter(func() bool {
			for range left {
				c.s.after(wait, func() { c.s.compute(cost, computed) })
			}

			return true
		})
	})
}

// simulate runs the loads together, and returns the times of the first.
func simulate(t *testing.T, limited bool, seed uint64, loads ...load) (median, longest time.Duration) {
	t.Helper()
	synctest.Test(t, func(*testing.T) { median, longest = runLoads(limited, seed, loads) })

	return median, longest
}

func runLoads(limited bool, seed uint64, loads []load) (median, longest time.Duration) {
	var clients []*client

	s := &scheduler{rand: rand.New(rand.NewPCG(seed, 1<<32))}
	p := NewProcessors(func() runqueue.Reading { return runqueue.Reading{Procs: procs} })

	for i, l := range loads {
		c := &client{load: l, s: s, slots: throttle.NewSlots(1<<30, func() {}), rand: rand.New(rand.NewPCG(seed, uint64(i)))}
		if limited && l.priority != (Priority{}) {
			c.slots = p.Slots(l.priority)
		}

		clients = append(clients, c)
		s.after(l.from+time.Duration(c.rand.Int64N(int64(100*ms))), c.offer)
	}

	s.regulate(p)

	for s.now < loadTime || clients[0].open > 0 {
		s.step()
	}

	took := slices.Sorted(slices.Values(clients[0].took))

	return took[len(took)/2], took[len(took)-1]
}
