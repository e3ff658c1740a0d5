package paired

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/percpu"
)

// MaxShards is the number of shards that a [Counter] can hold.
const MaxShards = 4096

// ClientGroups is the number of groups into which clients are hashed. The clients of a group change their release together.
const ClientGroups = 100

const (
	pageShards  = 64
	usualShards = 256 // an initial capacity
)

// A counter divides its history into windows, here called generations, of which [Counter.Recent] returns the last
// two. A generation ends when it has reached both limits, so a rarely called handler keeps a long history.
const (
	generationTime = 2 * time.Minute
	generationRuns = 5000
)

// A Counter counts the runs of one entry point on one node, by shard. It is safe for concurrent use.
// A quick, successful run writes only to memory of its own processor.
type Counter struct {
	succeeded          *percpu.Values[byShard[atomic.Uint64]]
	details            byShard[atomic.Pointer[details]]
	clients            atomic.Pointer[[ClientGroups]tally] // nil for a handler
	lasting, calls     atomic.Bool
	route              atomic.Pointer[string]
	failure, rejection atomic.Pointer[string]
	panics, hangs      atomic.Uint64
	panicText          atomic.Pointer[string]

	mu                sync.Mutex    // guards the fields below
	previous, current Runs          // the readings at the start of the last two generations
	age               time.Duration // time since the current generation's runs were last checked
}

// A tally counts runs by outcome.
type tally [outcomes]atomic.Uint64

type details struct {
	ended tally                // without the successes
	took  [edges]atomic.Uint64 // latency histogram: runs by the highest bucket boundary that they exceeded
}

// NewCounter returns a counter without runs.
func NewCounter() *Counter { return &Counter{succeeded: percpu.New[byShard[atomic.Uint64]]()} }

// Succeed counts a successful run.
func (c *Counter) Succeed(shard segue.ShardID) { c.succeeded.Mine().of(shard).Add(1) }

// Fail counts a run that panicked, hung, or returned an error that its kind does not declare with node.Errors.
func (c *Counter) Fail(shard segue.ShardID, text *string) { c.count(shard, Failed, text) }

// Reject counts a run that returned an error that its kind declares, or whose message was unknown or invalid.
func (c *Counter) Reject(shard segue.ShardID, text *string) { c.count(shard, Rejected, text) }

// Leftover counts a call of a removed handler, which open pages of the old release may make for a while.
func (c *Counter) Leftover(shard segue.ShardID, text *string) { c.count(shard, Removed, text) }

// Request counts a client's request in the group of its path or key. The text, if any, describes a failure or rejection.
func (c *Counter) Request(group segue.ShardID, client uint64, o Outcome, text *string) {
	allocated(&c.clients)[client%ClientGroups][o].Add(1)
	c.count(group, o, text)
}

// Lasts notes that the entry point keeps connections open, which a rollout makes their clients open again.
func (c *Counter) Lasts() { c.lasting.Store(true) }

// Calls notes that the handler waits for other processes.
func (c *Counter) Calls() { c.calls.Store(true) }

// ServedBy notes the pattern of the route that serves an RPC method. The first one is kept.
func (c *Counter) ServedBy(route string) {
	if c.route.Load() == nil {
		c.route.Store(new(route))
	}
}

func (c *Counter) count(shard segue.ShardID, o Outcome, text *string) {
	switch {
	case o == Succeeded:
		c.Succeed(shard)

		return
	case text == nil:
	case o == Failed, o == Defective:
		c.failure.Store(text)
	default:
		c.rejection.Store(text)
	}

	allocated(c.details.of(shard)).ended[o].Add(1)
}

// Took records the duration of a run that was counted as successful, or that hangs.
func (c *Counter) Took(shard segue.ShardID, d time.Duration) {
	if d > firstEdge {
		allocated(c.details.of(shard)).took[lastEdgeBelow(d)].Add(1)
	}
}

// Succeeded returns the number of successful runs.
func (c *Counter) Succeeded() (sum uint64) {
	for counts := range c.succeeded.All() {
		counts.each(func(_ int, n *atomic.Uint64) { sum += n.Load() })
	}

	return sum
}

// Read returns all runs.
func (c *Counter) Read() Runs {
	s := make(Shards, 0, usualShards)

	c.details.each(func(shard int, p *atomic.Pointer[details]) {
		if d := p.Load(); d != nil {
			s = extend(s, shard+1)
			s[shard] = d.read()
		}
	})

	for counts := range c.succeeded.All() {
		counts.each(func(shard int, count *atomic.Uint64) {
			if n := count.Load(); n > 0 {
				s = extend(s, shard+1)
				s[shard] = s[shard].plus(Counts{float64(n)}, 1)
			}
		})
	}

	r := Runs{
		Shards: s, Lasting: c.lasting.Load(), Failure: *allocated(&c.failure), Rejection: *allocated(&c.rejection), Faults: c.faults(),
		Calls: c.calls.Load(),
	}

	if route := c.route.Load(); route != nil {
		r.Route = *route
	}

	if groups := c.clients.Load(); groups != nil {
		r.Clients = make(Shards, ClientGroups)
		for i := range groups {
			r.Clients[i] = groups[i].addTo(nil)
		}
	}

	return r
}

// Recent returns the runs of the current and the previous generation, and all faults.
func (c *Counter) Recent() Runs {
	c.mu.Lock()
	defer c.mu.Unlock()

	r := c.Read()

	return Runs{
		Shards: r.Shards.Since(c.previous.Shards), Clients: r.Clients.Since(c.previous.Clients),
		Lasting: r.Lasting, Route: r.Route, Faults: r.Faults,
	}
}

// Age tells the counter how much time has passed since the last call.
func (c *Counter) Age(elapsed time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.age += elapsed
	if c.age < generationTime {
		return
	}

	c.age = 0

	if now := c.Read(); now.Shards.Total().Runs()-c.current.Shards.Total().Runs() >= generationRuns {
		c.previous, c.current = c.current, now
	}
}

// addTo adds the runs to c, which it extends only as far as needed.
func (t *tally) addTo(c Counts) Counts {
	for o := outcomes - 1; o >= 0; o-- {
		if n := float64(t[o].Load()); n > 0 {
			c = extend(c, o+1)
			c[runs] += n

			if o != runs {
				c[o] += n
			}
		}
	}

	return c
}

func (d *details) read() Counts {
	used := edges
	for used > 0 && d.took[used-1].Load() == 0 {
		used--
	}

	c := d.ended.addTo(make(Counts, slower+used))

	for i := used - 1; i >= 0; i-- {
		c[slower+i] = c.at(slower+i+1) + float64(d.took[i].Load())
	}

	return c
}

// byShard has a T for each shard. It allocates them in pages on first use, because counters are created before the
// node knows the cluster's number of shards.
type byShard[T any] [MaxShards / pageShards]atomic.Pointer[[pageShards]T]

func (b *byShard[T]) of(shard segue.ShardID) *T {
	return &allocated(&b[shard/pageShards])[shard%pageShards]
}

func (b *byShard[T]) each(f func(shard int, value *T)) {
	for i := range b {
		if page := b[i].Load(); page != nil {
			for j := range page {
				f(i*pageShards+j, &page[j])
			}
		}
	}
}

// allocated returns the target of p, which it creates on first use.
func allocated[T any](p *atomic.Pointer[T]) *T {
	if p.Load() == nil {
		p.CompareAndSwap(nil, new(T))
	}

	return p.Load()
}
