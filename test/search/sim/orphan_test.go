//go:build scenarios || simulation

package sim_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/node"
)

// A message takes effect once if the node of its sender is killed and that of its receiver
// is partitioned, even if no connection times out to tell the partition from a crash.
func TestSenderKilledAndReceiverCutOff(t *testing.T) {
	victim := make(chan *server, 1)

	p := deadlyPlan(func(s *server) {
		select {
		case sender := <-victim:
			time.Sleep(100 * time.Millisecond) // the client gets its reply
			sender.kill()
			time.Sleep(3 * cluster.DefaultLease) // the sender's next owner delivers again

			for _, other := range s.w.servers {
				if other != s {
					s.w.net.Cut(s.host, other.host)
				}
			}

			time.AfterFunc(cutFor, s.w.net.HealAll)
		default:
		}
	})
	p.timeout = time.Second
	p.rounds = []round{{script: func(ctx context.Context, w *world) error {
		first := w.servers[0].current()

		owners, err := first.Admin().Owners(ctx, admin.OwnerFilter{})
		if err != nil {
			return err
		}

		for i := range owners {
			if _, err := node.Call[struct{}](ctx, first.Node.Node, w.deadlyIn(owners[i].Shard), count{}); err != nil {
				return err
			}
		}

		if _, err := w.within(ctx, time.Minute, func(ctx context.Context) error { return w.mirroredAll(ctx) }); err != nil {
			return err
		}

		owners, err = first.Admin().Owners(ctx, admin.OwnerFilter{})
		if err != nil {
			return err
		}

		from := owners[0]
		to := owners[slices.IndexFunc(owners, func(o admin.Owner) bool {
			return o.Owner != from.Owner && o.Owner != from.Mirror && o.Mirror != from.Owner
		})]
		victim <- w.servers[slices.IndexFunc(w.servers, func(s *server) bool { return s.current().Name().String() == from.Owner })]

		aside, err := w.aside(ctx, from.Shard, to.Shard)
		if err != nil {
			return err
		}

		if _, err := node.Call[struct{}](ctx, aside.Node.Node, w.deadlyIn(from.Shard), inform{w.deadlyIn(to.Shard)}); err != nil {
			return err
		}

		time.Sleep(3*cluster.DefaultLease + cutFor)

		_, err = w.within(ctx, time.Minute, func(ctx context.Context) error {
			got, err := node.Call[deadly](ctx, aside.Node.Node, w.deadlyIn(to.Shard), peek{})
			if err == nil && got.Turns != 2 {
				err = fmt.Errorf("the receiver had %d turns, want 2", got.Turns)
			}

			return err
		})

		return err
	}}}

	simulate(t, p).check(t)
}
