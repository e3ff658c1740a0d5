package e2e_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// A node dies right after the first process of one of its shards was acknowledged,
// before it has reported that there is one. That is a loss like any other, also if
// the node led, so that nobody else had heard of the process.
func TestFirstProcessOfAShardIsReportedLost(t *testing.T) {
	t.Parallel()

	ctx := fleettest.Context(t, 3*within)

	f := &fixture{t: t, shards: 10}
	f.form(ctx, 5, 5, 0) // two shards each, and two nodes may die

	l := &load{t: t, f: f}
	born := func(shard segue.ShardID) {
		for i := 0; ; i++ {
			addr := segue.Address{Kind: kindName, Key: fmt.Sprintf("p%d", i)}
			if segue.ShardOf(addr, uint32(f.shards)) == shard {
				p := &ledger{addr: addr, shard: shard}
				p.slowest.Store(&slow{})

				if !l.one(p, 1) {
					t.Fatalf("%s was not made", addr)
				}

				return
			}
		}
	}

	var want []string

	for _, leads := range []bool{false, true} {
		victim := f.awaitLeader(ctx)
		if !leads {
			victim = f.alive()[(slices.Index(f.alive(), victim)+1)%len(f.alive())]
		}

		var mine []segue.ShardID

		for shard := range segue.ShardID(f.shards) {
			if o, err := row(ctx, victim, shard); err != nil {
				t.Fatal(err)
			} else if o.Owner == victim.Name {
				mine = append(mine, shard)
			}
		}

		// When one process was reported, so was that the last shard is empty.
		born(mine[0])
		f.until(ctx, "the first process is reported", func() error {
			for _, c := range f.alive() {
				members, err := c.admin.Members(ctx)
				if err != nil {
					return err
				}

				for _, m := range members {
					if m.Node == victim.Name && m.Processes == 0 {
						return fmt.Errorf("%s has not heard of it", c.Name)
					}
				}
			}

			return nil
		})
		born(mine[len(mine)-1])
		victim.kill()

		for _, shard := range []segue.ShardID{mine[0], mine[len(mine)-1]} {
			want = append(want, lossLine(shard, victim.Name, 1, nil))
		}

		f.until(ctx, "every shard has an owner", func() error { return f.settled(ctx) })
	}

	slices.Sort(want)

	got, err := lossesOf(ctx, f.alive()[0])
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("losses: %v (-want +got)\n%s", err, diff)
	}
}
