package sim_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

const deadlyName = "deadly"

// deadly is the state of a process that can end its nodes.
type deadly struct{ Turns int }

type (
	count  struct{}                      // counts
	end    struct{}                      // ends the node that runs it
	later  struct{ After time.Duration } // has a timer do that
	chain  struct{ After time.Duration } // has a timer set that timer
	inform struct{ To string }           // sends end to another process
	peek   struct{ End bool }            // reads, and may end the node
	beat   struct{ Left int }            // counts here and at another process, and comes again
)

// deadlyKind returns the kind as a server has it that ends by kill.
func deadlyKind(kill func()) node.Kind {
	return node.NewKind(schema.MustDefine[deadly](deadlyName, 1), node.Mirrors(1),
		node.On("count", func(_ *node.Turn, d *deadly, _ count) (struct{}, error) { d.Turns++; return struct{}{}, nil }),
		node.On("end", func(_ *node.Turn, d *deadly, _ end) (struct{}, error) { kill(); d.Turns++; return struct{}{}, nil }),
		node.On("later", func(t *node.Turn, d *deadly, m later) (struct{}, error) {
			d.Turns++

			return struct{}{}, t.After("end", m.After, end{})
		}),
		node.On("chain", func(t *node.Turn, d *deadly, m chain) (struct{}, error) {
			d.Turns++

			return struct{}{}, t.After("later", m.After, later(m))
		}),
		node.On("inform", func(t *node.Turn, d *deadly, m inform) (struct{}, error) {
			d.Turns++

			return struct{}{}, t.Send(m.To, end{})
		}),
		node.On("beat", func(t *node.Turn, d *deadly, m beat) (struct{}, error) {
			d.Turns++

			err := t.Send(deadlyName+"/of-"+t.Key(), count{})
			m.Left--
			if m.Left > 0 {
				err = errors.Join(err, t.After("beat", 20*time.Millisecond, m))
			}

			return struct{}{}, err
		}),
		node.Query("peek", func(_ *node.Turn, d *deadly, m peek) (deadly, error) {
			if m.End {
				kill()
			}

			return *d, nil
		}),
	)
}

// A deadlyCase has a process end its node in some way.
type deadlyCase struct {
	message any
	fails   bool          // its caller is told
	turns   int           // that it adds to the state
	apart   bool          // the receiver of a message is on another node than its sender
	itself  bool          // it is the sender
	timeout time.Duration // of calls
	bakes   bool          // nodes of another release have the mirrors
	unlucky bool          // it only seems so: the first node is killed, the second cut off

	runs atomic.Int64 // how often it was tried
}

// strike is what becomes of a server that runs the message.
func (c *deadlyCase) strike(s *server) {
	switch n := c.runs.Add(1); {
	case n == 1, !c.unlucky && n <= 4: // enough to see that there is no limit
		s.kill()
	case n == 2:
		s.cutOff()
	}
}

// cutFor is how long a server is cut off: until others have taken over.
const cutFor = unacknowledged + 2*cluster.DefaultLease

// cutOff has the network of a server fail from now on, for [cutFor].
func (s *server) cutOff() {
	for _, other := range s.w.servers {
		if other != s {
			s.w.net.Cut(s.host, other.host)
		}
	}

	time.AfterFunc(unacknowledged, s.w.net.Expire)
	time.AfterFunc(cutFor, s.w.net.HealAll)
}

// Whatever ends the node that runs it ends one more, which cannot be told from a kill, and
// no third. It costs no state.
func TestDeadlyHandlers(t *testing.T) {
	for name, c := range map[string]*deadlyCase{
		"a request":                     {message: end{}, fails: true},
		"a query":                       {message: peek{End: true}, fails: true},
		"a timer":                       {message: later{time.Second}, turns: 1},
		"a timer, at once":              {message: later{}, turns: 1},
		"a timer of a timer, at once":   {message: chain{}, turns: 2},
		"a timer of a timer, very soon": {message: chain{300 * time.Microsecond}, turns: 2},
		"a timer in a bake":             {message: later{time.Second}, turns: 1, bakes: true},
		"a message on the same node":    {message: inform{}, turns: 1},
		"a message to another node":     {message: inform{}, turns: 1, apart: true},
		"a message to itself":           {message: inform{}, turns: 1, itself: true},
		"a message, with short calls":   {message: inform{}, turns: 1, apart: true, timeout: time.Second},
	} {
		t.Run(name, c.run)
	}
}

// A node that is cut off while it tries something again did not die of that: it is not given
// up, and takes effect once.
func TestUnluckyHandlers(t *testing.T) {
	for name, c := range map[string]*deadlyCase{
		"a request":                   {message: end{}},
		"a timer":                     {message: later{time.Second}, turns: 1},
		"a message on the same node":  {message: inform{}, turns: 1},
		"a message to another node":   {message: inform{}, turns: 1, apart: true},
		"a message to itself":         {message: inform{}, turns: 1, itself: true},
		"a message, with short calls": {message: inform{}, turns: 1, apart: true, timeout: time.Second},
	} {
		c.unlucky = true
		t.Run(name, c.run)
	}
}

func (c *deadlyCase) run(t *testing.T) {
	p := deadlyPlan(c.strike)
	p.timeout = c.timeout
	if c.bakes {
		p.new = 3
	}

	p.rounds = []round{{script: func(ctx context.Context, w *world) error { return w.endure(ctx, c) }}}

	simulate(t, p).check(t)
}

func deadlyPlan(strike func(*server)) *plan {
	p := draw(max(*seed, 1), 0)
	p.old = 6
	p.new = 0
	p.voters = 5
	p.durable = false
	p.gentle = true
	p.clients = 0
	p.fence = cluster.DefaultFenceAfter
	p.more = func(s *server) node.Kind { return deadlyKind(func() { strike(s) }) }

	return p
}

// endure has a handler end nodes, and looks at what is left.
func (w *world) endure(ctx context.Context, c *deadlyCase) error {
	if c.bakes {
		if _, _, _, err := w.rollOver(ctx); err != nil {
			return err
		}
	}

	owners, err := w.servers[0].current().Admin().Owners(ctx, admin.OwnerFilter{})
	if err != nil {
		return err
	}

	from := &owners[0]
	to := &owners[slices.IndexFunc(owners, func(o admin.Owner) bool { return o.Shard != from.Shard && (o.Owner == from.Owner) != c.apart })]
	sender, receiver := w.deadlyIn(from.Shard), w.deadlyIn(to.Shard)

	if _, sends := c.message.(inform); sends && c.itself {
		c.message = inform{sender}
	} else if sends {
		c.message = inform{receiver}
	}

	for _, process := range []string{sender, receiver} {
		if _, err := node.Call[struct{}](ctx, w.servers[0].current().Node.Node, process, count{}); err != nil {
			return err
		}
	}

	if _, err := w.within(ctx, time.Minute, func(ctx context.Context) error { return w.mirroredAll(ctx, from.Shard, to.Shard) }); err != nil {
		return err
	}

	aside, err := w.aside(ctx, from.Shard, to.Shard)
	if err != nil {
		return err
	}

	patient, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()

	if _, reads := c.message.(peek); reads {
		_, err = node.Call[deadly](patient, aside.Node.Node, sender, c.message)
	} else {
		_, err = node.Call[struct{}](patient, aside.Node.Node, sender, c.message)
	}

	// A node may end while its answer to what was harmless is on its way.
	told := errors.Is(err, segue.ErrOutcomeUnknown) && strings.Contains(fmt.Sprint(err), "crashed or became unresponsive")
	if (err != nil && !told) || (err == nil && c.fails) {
		return fmt.Errorf("the answer is %w", err)
	}

	time.Sleep(8 * cluster.DefaultLease) // a third one would end within three

	most, want := int64(2), map[string]int{sender: 1 + c.turns, receiver: 1}
	if c.unlucky {
		sent, _ := c.message.(inform)
		want[cmp.Or(sent.To, sender)]++
		most++ // unless the second one is waited for, and its turn stands
	}

	if n := c.runs.Load(); n < 2 || n > most {
		return fmt.Errorf("%d nodes ran it, want 2 to %d", n, most)
	}

	for process, turns := range want {
		if got, err := node.Call[deadly](ctx, aside.Node.Node, process, peek{}); err != nil || got.Turns != turns {
			return fmt.Errorf("%s had %d turns, want %d: %w", process, got.Turns, turns, err)
		}
	}

	return c.checkDeadLetters(ctx, aside)
}

// checkDeadLetters requires that a timer or message that was given up can still be retried.
func (c *deadlyCase) checkDeadLetters(ctx context.Context, at *run) error {
	want := 1
	if c.fails || c.unlucky {
		want = 0
	}

	if list, err := at.Admin().DeadLetters(ctx, ""); err != nil || len(list.Letters) != want {
		return fmt.Errorf("dead letters are %+v, want %d: %w", list.Letters, want, err)
	}

	return nil
}

// deadlyIn returns the address of a process in a shard.
func (w *world) deadlyIn(shard segue.ShardID) string {
	for i := 0; ; i++ {
		if a := (segue.Address{Kind: deadlyName, Key: fmt.Sprint(i)}); segue.ShardOf(a, w.plan.shards) == shard {
			return a.String()
		}
	}
}

// aside returns a node that has nothing of some shards.
func (w *world) aside(ctx context.Context, shards ...segue.ShardID) (*run, error) {
	rows, err := w.servers[0].current().Admin().Owners(ctx, admin.OwnerFilter{Shards: shards})

	for _, s := range w.servers {
		name := s.current().Name().String()
		if !slices.ContainsFunc(rows, func(o admin.Owner) bool { return o.Owner == name || o.Mirror == name }) {
			return s.current(), err
		}
	}

	return nil, errors.Join(err, errors.New("every node has some"))
}

// mirroredAll returns nil if every node that runs knows that none of some shards depends on
// one node. No shards stand for all.
func (w *world) mirroredAll(ctx context.Context, shards ...segue.ShardID) error {
	runs := map[string]*run{}

	for _, s := range w.servers {
		if r := s.current(); r != nil {
			runs[r.Name().String()] = r
		}
	}

	for _, r := range runs {
		owners, err := r.Admin().Owners(ctx, admin.OwnerFilter{Shards: shards})
		if err != nil {
			return err
		}

		for i := range owners {
			if o := &owners[i]; runs[o.Owner] == nil || runs[o.Mirror] == nil {
				return fmt.Errorf("shard %d is at %q, its mirror at %q", o.Shard, o.Owner, o.Mirror)
			}
		}
	}

	return nil
}
