//go:build scenarios

package service_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store"
)

// longOutage is well beyond the time for which request IDs are remembered.
const longOutage = 200 * time.Second

// A failingStore takes no writes from one node while it is down.
type failingStore struct {
	store.Store

	down *atomic.Bool
}

func (f failingStore) Write(ctx context.Context, batches []store.Batch) error {
	if f.down.Load() {
		return store.ErrUnavailable
	}

	return f.Store.Write(ctx, batches)
}

// keyOn returns the key of a counter that n owns.
func (s *site) keyOn(n *seguetest.Node) (key string) {
	s.t.Helper()
	s.Eventually(func() error {
		owners, err := s.Admin().Owners(s.t.Context(), admin.OwnerFilter{Node: n.Name().String()})
		if len(owners) != 4 {
			return errors.Join(fmt.Errorf("%s owns %d shards, want half", n.Name(), len(owners)), err)
		}

		eachKey(func(k string) {
			if uint32(segue.ShardOf(segue.Address{Kind: "c", Key: k}, 8)) == uint32(owners[0].Shard) {
				key = k
			}
		})

		return nil
	})

	return key
}

// A transfer is one message between processes on two nodes, whose stores fail separately.
type transfer struct {
	*site

	from, to         *seguetest.Node
	sender, receiver string
	down             map[string]*atomic.Bool // by machine
	failing          atomic.Pointer[atomic.Bool]
}

type deposit struct{}

func newTransfer(s *site, passivate time.Duration) *transfer {
	x := &transfer{site: s, down: map[string]*atomic.Bool{}}

	s.wrap = func(machine string, inner store.Store) store.Store {
		x.down[machine] = new(atomic.Bool)

		return failingStore{inner, x.down[machine]}
	}

	cfg := release("1.0.0",
		action("send", func(t *node.Turn, _ *counter) error { return t.Send("c/"+x.receiver, deposit{}) }),
		node.On("deposit", func(_ *node.Turn, c *counter, _ deposit) (none, error) {
			if down := x.failing.Swap(nil); down != nil {
				down.Store(true)
			}

			c.N += 100

			return none{}, nil
		}))
	cfg.PassivateAfter = passivate

	s.start(node.Config{Voters: 1}) // a keeper
	x.from, x.to = s.start(cfg), s.start(cfg)
	s.Advance(30 * time.Second)
	x.sender, x.receiver = s.keyOn(x.from), s.keyOn(x.to)

	return x
}

// send makes the store of a node fail while the receiver handles the message.
func (x *transfer) send(failing *seguetest.Node) {
	x.t.Helper()
	x.failing.Store(x.down[x.configs[failing].Name])
	expect(x.t, x.from, x.sender, "send", 0)
	x.Advance(time.Second)
}

func (x *transfer) restart(n *seguetest.Node) *seguetest.Node {
	x.t.Helper()
	x.Kill(n)

	return x.boot(x.configs[n])
}

func TestMessageTakesEffectOnceAfterALongOutage(t *testing.T) {
	for name, tc := range map[string]struct {
		passivate time.Duration
		run       func(x *transfer) (want int64)
	}{
		"the receiver's store fails": {run: func(x *transfer) int64 {
			x.send(x.to)
			x.Advance(longOutage)
			x.down[x.configs[x.to].Name].Store(false)

			return 100
		}},
		"the sender is killed": {run: func(x *transfer) int64 {
			x.send(x.from)
			x.Advance(longOutage)
			x.restart(x.from)

			return 100
		}},
		"the sender is stopped": {run: func(x *transfer) int64 {
			x.send(x.from)
			x.Advance(longOutage)
			_ = x.Stop(x.from) // its store has failed
			x.boot(x.configs[x.from])

			return 100
		}},
		"the sender is down and the receiver passive": {passivate: 2 * time.Second, run: func(x *transfer) int64 {
			x.send(x.from)
			x.Kill(x.from)
			x.Advance(longOutage)
			x.boot(x.configs[x.from])

			return 100
		}},
		"the receiver is busy and restarts": {run: func(x *transfer) int64 {
			const writes = 1500 // more than the reply table holds

			x.send(x.from)

			for i := range writes {
				if _, err := addOnce(x.t, x.to, fmt.Sprint(i), x.receiver); err != nil {
					x.t.Fatal(err)
				}

				time.Sleep(longOutage / writes) // simulated time: spreads the writes over the outage
			}

			x.to = x.restart(x.to)
			x.restart(x.from)

			return 100 + writes
		}},
	} {
		t.Run(name, func(t *testing.T) {
			onBothStores(t, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
				x := newTransfer(s, tc.passivate)
				want := tc.run(x)

				s.Advance(time.Minute)
				expect(t, x.to, x.receiver, "get", want)
			})
		})
	}
}

// A failed request has no reply body either, so its ID is kept like that of a message.
func TestIDsExpireOnceNoOutboxHasThem(t *testing.T) {
	onSite(t, true, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
		const lateIDs = 64 // the newest, which last for a day

		var runs atomic.Int64

		cfg := release("1.0.0", node.On("fail", func(*node.Turn, *counter, deposit) (none, error) {
			runs.Add(1)

			return none{}, errors.New("declined")
		}))
		n := s.start(cfg)
		s.start(cfg)
		add(t, n, "k", 1)

		fail := func(id string) {
			if _, err := node.CallOnce[none](t.Context(), n.Node, id, "c/k", deposit{}); !errors.Is(err, segue.ErrHandler) {
				t.Fatal(err)
			}
		}

		for i := range lateIDs + 1 {
			fail(strconv.Itoa(i))
			s.Advance(time.Millisecond)
		}

		for _, step := range []struct {
			after time.Duration
			again int64
		}{{590 * time.Second, 0}, {70 * time.Second, 1}} {
			s.Advance(step.after)
			fail("0")

			if again := runs.Swap(lateIDs+1) - (lateIDs + 1); again != step.again {
				t.Errorf("%v later, the oldest request ran %d more times, want %d", step.after, again, step.again)
			}
		}
	})
}
