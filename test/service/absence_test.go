package service_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store/memstore"
)

// launch starts a node on its machine again, without waiting for it.
func (s *site) launch(cfg node.Config) *seguetest.Node {
	s.t.Helper()

	cfg.Store = s.disks[cfg.Name].Open()

	n := s.Launch(cfg)
	s.configs[n] = cfg

	return n
}

// trio starts three voters with embedded stores, and waits until each owns shards.
func (s *site) trio(cfg node.Config) []*seguetest.Node {
	s.t.Helper()

	cfg.Voters, cfg.Shards, cfg.BalanceAfter = 3, 12, time.Second
	nodes := []*seguetest.Node{s.start(cfg), s.start(cfg), s.start(cfg)}

	s.awaitStatus(func(st *admin.Status) bool {
		return st.Voters == 3 && st.Shards.Owned == 12 && len(s.shardsOf(nodes[2])) > 0
	})

	return nodes
}

func (s *site) awaitStatus(holds func(*admin.Status) bool) {
	s.t.Helper()
	s.Eventually(func() error {
		status, err := s.Admin().Status(s.t.Context())
		if err != nil || !holds(&status) {
			return errors.Join(fmt.Errorf("status: %+v", status), err)
		}

		return nil
	})
}

func (s *site) shardsOf(n *seguetest.Node) []admin.Owner {
	s.t.Helper()

	owners, err := s.Admin().Owners(s.t.Context(), admin.OwnerFilter{Node: n.Name().String()})
	if err != nil {
		s.t.Fatal(err)
	}

	return slices.DeleteFunc(owners, func(o admin.Owner) bool { return o.Owner != n.Name().String() })
}

func (s *site) leader() *seguetest.Node {
	s.t.Helper()

	status, err := s.Admin().Status(s.t.Context())

	for _, n := range s.Nodes() {
		if n.Name().String() == status.Leader {
			return n
		}
	}

	s.t.Fatalf("no leader: %+v, %v", status, err)

	return nil
}

func TestStopDuringARestart(t *testing.T) {
	for _, moment := range []string{"start", "joined"} {
		t.Run(moment, func(t *testing.T) {
			onSite(t, false, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
				nodes := s.trio(release("1.0.0"))
				eachKey(func(key string) { add(t, nodes[0], key, 1) })

				n := s.leader()
				s.Kill(n)
				n = s.launch(s.configs[n])

				for moment == "joined" && !strings.Contains(n.Logs(), "msg=joined") {
					s.Advance(time.Millisecond)
				}

				if err := s.Stop(n); err != nil {
					t.Fatal(err)
				}

				members, err := s.Admin().Members(t.Context())
				if slices.ContainsFunc(members, func(m admin.Member) bool { return m.Node == n.Name().String() && m.Raft == "voter" }) {
					t.Errorf("the node has kept its vote: %+v, %v", members, err)
				}

				eachKey(func(key string) { add(t, s.Nodes()[0], key, 2) })
			})
		})
	}
}

func TestStopThatCannotRegainItsShardsFails(t *testing.T) {
	for name, obstruct := range map[string]func(*site, *seguetest.Node){
		"no leader":        func(s *site, n *seguetest.Node) { s.Partition(s.Nodes()...) },
		"unreadable store": func(s *site, n *seguetest.Node) { s.disk(n).Inject(memstore.Faults{Write: errUnreachable}) },
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, false, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
				nodes := s.trio(release("1.0.0"))
				eachKey(func(key string) { add(t, nodes[0], key, 1) })

				n := nodes[2]
				s.Kill(n)
				obstruct(s, n)

				if err := s.Stop(s.launch(s.configs[n])); err == nil || !strings.Contains(err.Error(), "wait for it") {
					t.Errorf("the node ended with %v, want the shards on its disk reported", err)
				}

				s.Heal()
				s.disk(n).Inject(memstore.Faults{})
				n = s.boot(s.configs[n])
				eachKey(func(key string) { add(t, n, key, 2) })
			})
		})
	}
}
