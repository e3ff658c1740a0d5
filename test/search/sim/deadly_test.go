//go:build scenarios || simulation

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

// deadly is the state of a process that can crash its node.
type deadly struct{ Turns int }

type (
	count  struct{}                      // increments the counter
	end    struct{}                      // crashes the node that runs it
	later  struct{ After time.Duration } // sets a timer that crashes the node
	chain  struct{ After time.Duration } // sets a timer that sets such a timer
	inform struct{ To string }           // sends end to another process
	peek   struct{ End bool }            // reads, and optionally crashes the node
	beat   struct{ Left int }            // increments here and at another process, and repeats
)

// deadlyKind returns the kind for one server. Its handlers crash that server by calling kill.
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

// A deadlyCase is one way in which a process crashes its node.
type deadlyCase struct {
	message any
	fails   bool          // the caller gets an error
	turns   int           // turns that the case adds to the state
	apart   bool          // the receiver of a message is on another node than its sender
	itself  bool          // the receiver is the sender
	timeout time.Duration // of calls
	bakes   bool          // nodes of another release have the mirrors
	unlucky bool          // the message is harmless: by coincidence, the first node is killed and the second partitioned

	runs atomic.Int64 // number of attempts
}

// strike applies the case's fault to a server that runs the message.
func (c *deadlyCase) strike(s *server) {
	switch n := c.runs.Add(1); {
	case n == 1, !c.unlucky && n <= 4: // enough crashes to reveal a missing limit
		s.kill()
	case n == 2:
		s.cutOff()
	}
}

// cutFor is the length of a partition, which suffices for a failover.
const cutFor = unacknowledged + 2*cluster.DefaultLease

// cutOff partitions a server for [cutFor].
func (s *server) cutOff() {
	for _, other := range s.w.servers {
		if other != s {
			s.w.net.Cut(s.host, other.host)
		}
	}

	time.AfterFunc(unacknowledged, s.w.net.Expire)
	time.AfterFunc(cutFor, s.w.net.HealAll)
}

// A poison message crashes at most two nodes, and no state is lost. It is retried once, because the first crash is
// indistinguishable from a kill.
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

// A partition during a retry does not count as a crash: the message is kept, and takes effect once.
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

// endure lets a handler crash nodes, and checks the remaining state.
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

	// The node may crash while its reply to a harmless request is in flight.
	told := errors.Is(err, segue.ErrOutcomeUnknown) && strings.Contains(fmt.Sprint(err), "crashed or became unresponsive")
	if (err != nil && !told) || (err == nil && c.fails) {
		return fmt.Errorf("the answer is %w", err)
	}

	time.Sleep(8 * cluster.DefaultLease) // a third crash would happen within three of these periods

	most, want := int64(2), map[string]int{sender: 1 + c.turns, receiver: 1}
	if c.unlucky {
		sent, _ := c.message.(inform)
		want[cmp.Or(sent.To, sender)]++
		most++ // the second node's turn may count instead, if the cluster waits for that node
	}

	if n := c.runs.Load(); n < 2 || n > most {
		return fmt.Errorf("%d nodes ran the message, want 2 to %d", n, most)
	}

	for process, turns := range want {
		if got, err := node.Call[deadly](ctx, aside.Node.Node, process, peek{}); err != nil || got.Turns != turns {
			return fmt.Errorf("%s had %d turns, want %d: %w", process, got.Turns, turns, err)
		}
	}

	return c.checkDeadLetters(ctx, aside)
}

// checkDeadLetters requires that an abandoned timer or message can still be retried.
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

// aside returns a node that neither owns nor mirrors any of the shards.
func (w *world) aside(ctx context.Context, shards ...segue.ShardID) (*run, error) {
	rows, err := w.servers[0].current().Admin().Owners(ctx, admin.OwnerFilter{Shards: shards})

	for _, s := range w.servers {
		name := s.current().Name().String()
		if !slices.ContainsFunc(rows, func(o admin.Owner) bool { return o.Owner == name || o.Mirror == name }) {
			return s.current(), err
		}
	}

	return nil, errors.Join(err, errors.New("every node owns or mirrors one of the shards"))
}

// mirroredAll returns nil if every running node sees a mirror for each of the shards, by default for all shards.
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
