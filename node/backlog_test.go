//go:build scenarios

package node_test

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

func TestRestartWorksOffBacklog(t *testing.T) { // not parallel: it counts the program's goroutines
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // each processor keeps idle workers

	for _, tt := range []struct {
		durability node.Durability
		mib        uint64
	}{{node.DurabilitySync, 0}, {node.DurabilitySync, 92}, {node.DurabilitySync, 96}, {node.DurabilityOff, 96}} {
		t.Run(fmt.Sprint(tt), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { restartWithBacklog(t, tt.durability, tt.mib) })
		})
	}
}

func restartWithBacklog(t *testing.T, durability node.Durability, mib uint64) {
	t.Helper()

	const senders = 500

	var received, takes atomic.Int64

	mailer := node.NewKind(schema.MustDefine[counter]("mailer", 1), node.On("paid", func(_ *node.Turn, s *counter, _ paid) (struct{}, error) {
		time.Sleep(time.Duration(takes.Load())) // a slow receiver

		s.N++
		received.Store(s.N)

		return struct{}{}, nil
	}))
	cfg := node.Config{
		Name: "only", Expect: 1, Shards: 4, DataDir: t.TempDir(), Checkpoint: true, Durability: durability,
		Kinds: []node.Kind{walletKind(), mailer},
	}
	used := limitedTo100MiB(&cfg)
	c := newNodes(t, cfg)
	before := runtime.NumGoroutine()

	takes.Store(int64(time.Second))

	for i := range senders {
		mustCall[struct{}](t, c.Node(0), fmt.Sprint("wallet/", i), spend{To: []string{"mailer/1"}, Cents: 1})
	}

	c.Advance(2 * time.Second)
	c.MustStop(c.Node(0))
	used.Store(mib)
	c.Start(cfg)
	c.Advance(7 * time.Second)

	if added, left := runtime.NumGoroutine()-before, senders-received.Load(); added > senders/2 || left < senders*3/4 {
		t.Errorf("%d pending messages use %d goroutines", left, added)
	}

	takes.Store(0)
	c.AwaitWithin(10*time.Minute, "the backlog is delivered", func() bool { return received.Load() >= senders })
	c.Advance(10 * time.Second)

	if got := received.Load(); got != senders {
		t.Errorf("the mailer received %d messages, want %d", got, senders)
	}
}

func TestGovernorDrainsMutualOutboxes(t *testing.T) {
	t.Parallel()

	const messages = 20

	var received atomic.Int64

	kind := node.NewKind(schema.MustDefine[wallet]("peer", 1),
		node.On("spend", func(t *node.Turn, _ *wallet, m spend) (_ struct{}, err error) {
			time.Sleep(time.Second) // memory fills during this turn

			for range messages {
				err = errors.Join(err, t.Send(m.To[0], paid{}))
			}

			return struct{}{}, err
		}),
		node.On("paid", func(*node.Turn, *wallet, paid) (int64, error) { return received.Add(1), nil }))

	for _, mib := range []uint64{75, 85, 94, 96, 99} {
		runGoverned(t, kind, func(g governed) {
			received.Store(0)

			for from, to := range map[string]string{"peer/a": "peer/b", "peer/b": "peer/a", "peer/self": "peer/self"} {
				go node.Call[struct{}](g.ctx, g.n.Node, from, spend{To: []string{to}})
			}

			time.Sleep(500 * time.Millisecond) // the turns have started, but sent nothing
			g.use(mib)
			time.Sleep(30 * time.Second) // allows for delayed deliveries

			if got := received.Load(); got != 3*messages {
				g.tb.Errorf("at %d%%, %d messages were delivered, want %d", mib, got, 3*messages)
			}
		})
	}
}

func TestStopDuringSlowArrivalsLosesNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const lists, sampled = 1500, 100

		var (
			takes atomic.Int64
			saved []weak.Pointer[string] // weak pointers into the states that the checkpoint has decoded
		)

		slow := schema.Validate(func(l guestList) error {
			// A checkpoint decodes under the shard's lock, where simulated time cannot pass.
			if !bytes.Contains(debug.Stack(), []byte("Checkpointer")) {
				time.Sleep(time.Duration(takes.Load())) // slow decoding

				return nil
			}

			saved = append(saved, weak.Make(&l.Names[0]))
			if len(saved) == sampled {
				runtime.GC()

				if saved[0].Value() != nil {
					t.Error("the checkpoint keeps states decoded")
				}
			}

			return nil
		})
		cfg := node.Config{Name: "only", Expect: 1, Shards: 4, DataDir: t.TempDir(), Checkpoint: true, Kinds: []node.Kind{guestKind(slow)}}
		cfg.DrainTimeout = 5 * time.Second // too short for all processes to arrive
		g := governed{nodes: newNodes(t, cfg)}
		g.n = g.Node(0)

		for i := range lists {
			g.invite(fmt.Sprint(i), invite{Again: time.Hour}, nil)
		}

		g.MustStop(g.n)
		takes.Store(int64(700 * time.Millisecond))
		g.n = g.Start(cfg)

		for i := range 3 {
			began := time.Now()
			g.want(fmt.Sprint(i), guestCount{1, true})

			if took := time.Since(began); took > 3*time.Second {
				t.Errorf("a call waited %v for the arrivals of other processes", took)
			}
		}

		g.MustStop(g.n)
		takes.Store(0)
		g.n = g.Start(cfg)

		if len(saved) < sampled {
			t.Errorf("only %d arrivals were pending at the stop", len(saved))
		}

		for i := 0; i < lists && !t.Failed(); i++ {
			g.want(fmt.Sprint(i), guestCount{1, true})
		}
	})
}

func TestRestoredBacklogLeavesSendersPacked(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		type linked struct{ List *guestList } // the pointer keeps a sweep from packing the state

		const cards = 100

		var (
			decoded  atomic.Pointer[weak.Pointer[guestList]]
			received atomic.Int64
		)

		watch := schema.Validate(func(s linked) error {
			decoded.Store(new(weak.Make(s.List)))

			return nil
		})
		sender := node.NewKind(schema.MustDefine[linked]("guests", 1, watch),
			node.Query("count", func(_ *node.Turn, s *linked, _ struct{}) (guestCount, error) {
				return guestCount{Invitations: len(s.List.Names)}, nil
			}),
			node.On("invite", func(t *node.Turn, s *linked, m invite) (_ struct{}, err error) {
				s.List = &guestList{Names: make([]string, m.Cards)}
				for range m.Cards {
					err = errors.Join(err, t.Send("mailer/1", paid{}))
				}

				return struct{}{}, err
			}))
		mailer := node.NewKind(schema.MustDefine[counter]("mailer", 1), node.On("paid", func(*node.Turn, *counter, paid) (int64, error) {
			time.Sleep(time.Second) // a slow receiver

			return received.Add(1), nil
		}))
		cfg := node.Config{Name: "only", Expect: 1, Shards: 4, DataDir: t.TempDir(), Checkpoint: true, Kinds: []node.Kind{sender, mailer}}
		g := governed{nodes: newNodes(t), mib: limitedTo100MiB(&cfg)}

		g.n = g.Start(cfg)
		g.invite("a", invite{Cards: cards}, nil)
		time.Sleep(2 * time.Second) // only the first cards are delivered
		g.MustStop(g.n)
		g.mib.Store(96)
		g.n = g.Start(cfg)

		before := received.Load()
		time.Sleep(2 * cards * time.Second) // twice the time that all cards need
		runtime.GC()

		if decoded.Load().Value() != nil {
			t.Error("the deliveries left their sender decoded")
		}

		g.MustStop(g.n)
		g.mib.Store(0)
		g.n = g.Start(cfg)
		g.want("a", guestCount{Invitations: cards})

		if got := received.Load(); before == cards || got != cards {
			t.Errorf("%d messages were delivered, %d of them before the restart; want %d, and a backlog", got, before, cards)
		}
	})
}
