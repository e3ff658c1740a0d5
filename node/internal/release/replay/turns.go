package replay

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// Limits of the sampled turns.
const (
	// MaxStateBytes limits a copy on which handlers run.
	MaxStateBytes   = 256 << 10
	maxHandlerBytes = 1 << 20
	maxNodeBytes    = 16 << 20
	weighedValues   = 256 // values sampled to estimate a state's size before it is encoded

	// Sampling may use 1/costDivisor of one CPU. Unused allowance accumulates for up to costWindow.
	costDivisor = 200
	costWindow  = 30 * time.Second
)

// A Turn is a sampled turn: a message, and the record of its process from before the handler ran.
type Turn struct {
	Addr    segue.Address
	Record  []byte // nil if the turn created the process
	Message handoff.Body
	Timer   string // the ID of the timer that fired
	Now     time.Time

	stratum stratum
}

func (t *Turn) size() int {
	const overhead = 256

	return overhead + len(t.Addr.Key) + len(t.Timer) + cap(t.Record) + cap(t.Message.Bytes)
}

// A stratum is a class of a handler's turns that is sampled separately, so that frequent turns do
// not displace rare ones.
type stratum uint8

const (
	ordinary stratum = iota
	creating
	failing // the first of errorClasses strata for turns that returned an error

	errorClasses = 31
	strata       = failing + errorClasses
)

// capacity returns the number of turns that a stratum keeps. It fills without delay, and then takes one turn per
// sampleInterval.
func (s stratum) capacity() int {
	return [...]int{ordinary: 64, creating: 16, failing: 4}[min(s, failing)]
}

// turns holds recent turns of one handler, in memory only. The zero value is empty.
type turns struct {
	resting [strata]atomic.Bool         // sampling is paused; the only field that most turns read
	errors  [errorClasses]atomic.Uint32 // the hash of the first error of each class, or 0

	mu    sync.Mutex // guards the fields below
	seen  [strata]int
	kept  [strata]int
	list  []*Turn // oldest first
	bytes int
}

// failingWith classifies an error by the first letters of its text. Errors share a class only if
// there are many, as when their texts contain data.
func (ts *turns) failingWith(text string) stratum {
	const prefix, probes = 32, 4

	hash := uint32(1)

	for i := range min(len(text), prefix) {
		if c := text[i]; c >= 'A' {
			hash = hash*33 + uint32(c)
		}
	}

	for i := range uint32(probes) {
		class := (hash + i) % errorClasses
		if ts.errors[class].Load() == 0 {
			ts.errors[class].CompareAndSwap(0, hash)
		}

		if ts.errors[class].Load() == hash {
			return failing + stratum(class)
		}
	}

	return failing + stratum(hash%errorClasses)
}

// add keeps a turn, which may be nil, and evicts old ones beyond the byte limit. It reports whether the stratum
// has seen as many turns as its capacity.
func (ts *turns) add(s stratum, t *Turn, limit int) (filled bool) {
	ts.mu.Lock()
	defer ts.mu.Unlock()

	if t != nil && t.size() <= limit {
		t.stratum = s
		ts.list = append(ts.list, t)
		ts.bytes += t.size()
		ts.kept[s]++
	}

	if ts.kept[s] > s.capacity() {
		ts.evict(s)
	}

	for ts.bytes > limit {
		ts.evict(ts.mostExpendable())
	}

	ts.seen[s]++

	return ts.seen[s] >= s.capacity()
}

// mostExpendable returns the stratum that takes the most bytes for its capacity.
func (ts *turns) mostExpendable() stratum {
	var load [strata]int
	for _, t := range ts.list {
		load[t.stratum] += t.size() / t.stratum.capacity()
	}

	return stratum(slices.Index(load[:], slices.Max(load[:])))
}

// evict removes the oldest turn of a stratum.
func (ts *turns) evict(s stratum) {
	i := slices.IndexFunc(ts.list, func(t *Turn) bool { return t.stratum == s })
	ts.bytes -= ts.list[i].size()
	ts.kept[s]--
	ts.list = slices.Delete(ts.list, i, i+1)
}

// A budget limits the time that a node spends on sampling.
type budget struct {
	mu    sync.Mutex
	until time.Time // when the allowance will have covered the time spent so far
}

// spend charges the time that a sample took. It returns how long to wait before the next, which may be negative.
func (b *budget) spend(now time.Time, took time.Duration) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()

	// Charge at most a second, because took may include a suspension of the machine.
	wait := max(b.until.Sub(now), -costWindow) + costDivisor*min(took, time.Second)
	b.until = now.Add(wait)

	return wait
}

// Observer returns the functions that sample messages and turns.
func (r *Runner) Observer() host.Observer {
	return host.Observer{
		Received: func(p *host.Entry, m *kind.Handler, timer string, body *handoff.Body, message any) {
			r.samples[m.ID].offer(m, p.Addr.Key, body, message)

			s := ordinary
			if p.State == nil {
				s = creating
			}

			if !r.turns[m.ID].resting[s].Load() {
				r.take(s, p, m, timer, body)
			}
		},
		// A failing turn can be sampled only after it has run. The state is then usually still the one that caused
		// the error.
		Declined: func(p *host.Entry, m *kind.Handler, body *handoff.Body, text string) {
			s := r.turns[m.ID].failingWith(text)
			if !r.turns[m.ID].resting[s].Load() {
				r.take(s, p, m, "", body)
			}
		},
	}
}

// take samples a turn. For a handler that must not run on copies, sampling stays paused forever.
func (r *Runner) take(s stratum, p *host.Entry, m *kind.Handler, timer string, body *handoff.Body) {
	ts := &r.turns[m.ID]

	taken := ts.resting[s].Swap(true)
	if taken || Untriable(r.kinds.Kinds[p.Addr.Kind], m) != "" {
		return
	}

	began := time.Now()
	t := &Turn{Addr: p.Addr, Timer: timer, Now: began}

	err := image.Isolate(func() error { return r.encode(t, p, m, body) })
	if err != nil {
		t = nil
	}

	filled := ts.add(s, t, r.handlerBytes)

	wait := r.budget.spend(began, time.Since(began))
	if filled || t == nil {
		wait = max(wait, sampleInterval)
	}

	if wait > 0 {
		time.AfterFunc(wait, func() { ts.resting[s].Store(false) })
	} else {
		ts.resting[s].Store(false)
	}
}

// encode fills in the message and the record of a turn.
func (r *Runner) encode(t *Turn, p *host.Entry, m *kind.Handler, body *handoff.Body) error {
	if len(body.Bytes) > MaxSampleBytes || wire.WeighAll(p.State, weighedValues) > MaxStateBytes {
		return segue.ErrTooLarge
	}

	message, err := codec.DecodeBody(m.Message, body)
	if err != nil {
		return err
	}

	t.Message, err = codec.EncodeBody(m.Name, m.Message, message)
	t.Message.Value = nil

	if err != nil || p.State == nil {
		return err
	}

	t.Record, err = r.images.EncodeForReplay(&p.Content, p.TimerNames())
	if len(t.Record) > MaxStateBytes {
		return segue.ErrTooLarge
	}

	return err
}

// Turns returns the sampled turns of the processes that match, which must not be modified.
func (r *Runner) Turns(match func(segue.Address) bool) map[segue.Address][]*Turn {
	found := map[segue.Address][]*Turn{}

	for i := range r.turns {
		ts := &r.turns[i]
		ts.mu.Lock()

		for _, t := range ts.list {
			if match(t.Addr) {
				found[t.Addr] = append(found[t.Addr], t)
			}
		}

		ts.mu.Unlock()
	}

	return found
}

// bytesPerHandler divides the node's memory for samples among the handlers that can use it.
func bytesPerHandler(kinds kind.Set) int {
	n := 0

	for _, k := range kinds.Kinds {
		for _, m := range k.Handlers {
			if Untriable(k, m) == "" {
				n++
			}
		}
	}

	return min(maxHandlerBytes, maxNodeBytes/max(n, 1))
}
