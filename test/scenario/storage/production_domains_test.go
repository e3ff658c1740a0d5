//go:build scenarios

package storage_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// watchCopies fails the test if one machine has both copies of a shard before done reports true for all shards.
func (s *prodSite) watchCopies(asked *testcluster.Node, done func(admin.Owner) bool) {
	machine := func(name string) string {
		_, host, _ := strings.Cut(name, "@")

		for _, cfg := range s.configs {
			if cfg.Name == host {
				return cfg.Machine
			}
		}

		s.t.Fatalf("no node is called %s", name)

		return ""
	}

	for range 3000 {
		owners, err := asked.Admin().Owners(s.t.Context(), admin.OwnerFilter{})
		must(s.t, err)

		finished := true

		for _, o := range owners {
			if o.Mirror != "" && machine(o.Owner) == machine(o.Mirror) {
				s.t.Fatalf("one machine has both copies of %+v", o)
			}

			finished = done(o) && o.Mirror != "" && finished
		}

		if finished {
			return
		}

		s.Advance(5 * time.Millisecond)
	}

	s.t.Fatal("the shards did not arrive")
}

// Each of three machines gets a second node. Then a release with a single node takes all shards, also those of its neighbours.
func TestMovesKeepCopiesApart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		generation := "first"
		s := open(t, setup{flags: memoryFlags + " --auto-rollout=false", machines: "abc", adjust: func(_ *prodSite, cfg *node.Config) {
			cfg.Name = generation + "-" + cfg.Machine
			cfg.Shards, cfg.BalanceAfter = 32, 3*time.Second
		}})

		generation = "second"
		s.deploy("1.0.0", 3)

		owners := map[string]bool{}
		s.watchCopies(s.Node(0), func(o admin.Owner) bool {
			owners[o.Owner] = true

			return len(owners) == 6 && o.State == admin.ShardOwned
		})

		generation, s.machines = "third", "a"
		s.WaitReady(s.deploy("1.0.1", 3)...)

		_, err := s.Node(0).Admin().StartRollout(t.Context(), admin.StartRequest{To: "1.0.1", BakeMS: 600_000})
		must(t, err)
		s.watchCopies(s.Node(0), func(o admin.Owner) bool { return strings.HasSuffix(o.Owner, "@third-a") })

		if lost := s.observe("cart"); lost != admin.LosesNothing {
			t.Errorf("the moves lost %v", lost)
		}
	})
}

func TestStatusNamesTheMachineThatIsSickOrDown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := open(t, setup{flags: guideFlags, machines: "abc"})
		victims := []*testcluster.Node{s.Node(2), s.deploy("1.0.0-b", 0)[2]}
		asked := s.Node(0)

		expect := func(state string) {
			t.Helper()

			s.Eventually(func() error {
				status, err := asked.Admin().Status(t.Context())

				for _, n := range victims {
					want := n.Name().String() + " on machine c is " + state
					if err == nil && !slices.ContainsFunc(status.Reasons, func(r string) bool { return strings.HasPrefix(r, want) }) {
						err = fmt.Errorf("the reasons %q lack %q", status.Reasons, want)
					}
				}

				return err
			})
		}

		s.Advance(5 * time.Second)

		onMachine := func(a netip.Addr) bool {
			return slices.ContainsFunc(victims, func(n *testcluster.Node) bool { return s.hostOf(n).IP() == a.String() })
		}
		s.Network().Delay(func(from, to netip.Addr) time.Duration {
			if onMachine(from) != onMachine(to) {
				return 600 * time.Millisecond
			}

			return 0
		})
		expect("sick")

		s.Kill(victims...)
		expect("")
	})
}
