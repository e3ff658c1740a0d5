//go:build scenarios

package service_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/seguetest"
)

const recoveredKeys = 40

// quorum is a cluster of three voters and a nonvoter, with a counter at 1 under each key.
type quorum struct {
	*seguetest.Cluster

	voters   []*seguetest.Node // the leader first
	nonvoter *seguetest.Node
	owners   map[string]string // node names by key
}

func newQuorum(t *testing.T, durable bool) *quorum {
	t.Helper()

	q := &quorum{Cluster: testcluster.Volatile(seguetest.New(t)), owners: map[string]string{}}

	for range 4 {
		cfg := release("1.0.0")
		cfg.Expect = 3

		if durable {
			cfg.DataDir = t.TempDir()
		}

		q.Launch(cfg)
	}

	nodes := q.Nodes()
	q.WaitReady(nodes...)

	for i := range recoveredKeys {
		expect(t, nodes[0], fmt.Sprint(i), "add", 1)
	}

	q.Advance(time.Minute) // rebalancing

	raft, err := q.Admin().Raft(t.Context())
	if err != nil || raft.Voters != 3 {
		t.Fatalf("Raft() = %+v, %v, want 3 voters", raft, err)
	}

	for _, s := range raft.Servers {
		n := nodes[slices.IndexFunc(nodes, func(n *seguetest.Node) bool { return n.Name().String() == s.Node })]

		switch {
		case s.Node == raft.Leader:
			q.voters = slices.Insert(q.voters, 0, n)
		case s.Role == admin.RaftVoter:
			q.voters = append(q.voters, n)
		default:
			q.nonvoter = n
		}
	}

	for i := range recoveredKeys {
		place, err := q.Admin().Place(t.Context(), segue.Address{Kind: "c", Key: fmt.Sprint(i)})
		if err != nil {
			t.Fatal(err)
		}

		q.owners[fmt.Sprint(i)] = place.Owner.Owner
	}

	return q
}

func without(nodes ...*seguetest.Node) (r admin.RecoverRequest) {
	for _, n := range nodes {
		r.Lost = append(r.Lost, n.Name().String())
	}

	return r
}

func refusesRecovery(t *testing.T, n *seguetest.Node, r admin.RecoverRequest, want error, words string) {
	t.Helper()

	if _, err := n.Admin().Recover(t.Context(), r); !errors.Is(err, want) || !strings.Contains(err.Error(), words) {
		t.Errorf("Recover(%v) = %v, want %v with %q", r.Lost, err, want, words)
	}
}

func TestRecoveryKeepsTheSurvivorsState(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct {
		durable bool
		lost    []int // indexes of voters
	}{
		"the leader survives":   {lost: []int{1, 2}},
		"a follower with disks": {lost: []int{0, 1}, durable: true},
		"no voter survives":     {lost: []int{0, 1, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			synctest.Test(t, func(t *testing.T) {
				q := newQuorum(t, tt.durable)

				var lost []*seguetest.Node
				for _, i := range tt.lost {
					lost = append(lost, q.voters[i])
				}

				q.Kill(lost...)
				q.Advance(time.Minute)

				// An orchestrator has already started a replacement.
				replacement := q.Launch(release("1.0.0"))
				request := without(lost...)
				refusesRecovery(t, replacement, request, segue.ErrRefused, "surviving member")

				operator := q.nonvoter.Admin()
				if r, err := operator.Recover(t.Context(), admin.RecoverRequest{}); err != nil || r.Recovered || r.Generation != 1 {
					t.Fatalf("Recover without lost nodes = %+v, %v, want generation 1 unchanged", r, err)
				}

				if r, err := operator.Recover(t.Context(), request); err != nil || !r.Recovered || r.Generation != 2 {
					t.Fatalf("Recover = %+v, %v, want generation 2", r, err)
				}

				q.WaitReady(q.Nodes()...)
				refusesRecovery(t, q.nonvoter, request, segue.ErrRefused, "has a leader")

				kept := 0

				for key, owner := range q.owners {
					if !slices.Contains(request.Lost, owner) {
						kept++

						expect(t, replacement, key, "add", 2)
					} else if err := ask(t, replacement, key, "get"); !errors.Is(err, segue.ErrProcessLost) {
						t.Errorf("get of %s, which was on a lost node: %v, want %v", key, err, segue.ErrProcessLost)
					}
				}

				if kept == 0 {
					t.Error("no process was on a survivor")
				}
			})
		})
	}
}

// Both survivors are asked at the same time, as after a retry through a load balancer.
func TestConcurrentRecoveriesFormOneCluster(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		q := newQuorum(t, false)
		q.Kill(q.voters[:2]...)
		q.Advance(time.Minute)

		results := make(chan error, 2)

		for _, n := range q.Nodes() {
			go func() {
				_, err := n.Admin().Recover(t.Context(), without(q.voters[:2]...))
				results <- err
			}()
		}

		if first, second := <-results, <-results; first != nil && second != nil {
			t.Fatalf("both recoveries failed: %v; %v", first, second)
		}

		q.WaitReady(q.Nodes()...)

		leaders := map[string]bool{}

		for _, n := range q.Nodes() {
			s, err := n.Admin().Status(t.Context())
			if err != nil || s.Generation != 2 {
				t.Errorf("%s is in generation %d (%v), want 2", n.Name(), s.Generation, err)
			}

			leaders[s.Leader] = true
		}

		if len(leaders) != 1 {
			t.Errorf("the leaders are %v, want one", leaders)
		}
	})
}

func TestRecoveryIsRefusedUnlessNeeded(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		q := newQuorum(t, false)
		a := q.voters[0]
		b := q.voters[1]
		survivor := q.voters[2]
		refusesRecovery(t, survivor, without(a, b), segue.ErrRefused, "has a leader")

		q.Kill(a, b)
		q.Advance(time.Minute)

		refusesRecovery(t, survivor, without(a), segue.ErrRefused, "which is a majority")
		refusesRecovery(t, survivor, without(a, b, q.nonvoter), segue.ErrRefused, "it responds")
		refusesRecovery(t, survivor, admin.RecoverRequest{Lost: []string{"typo"}}, segue.ErrNotFound, `"typo"`)

		if s, err := survivor.Admin().Status(t.Context()); err != nil || s.Generation != 1 || s.Leader != "" {
			t.Errorf("after refused recoveries: generation %d, leader %q, %v", s.Generation, s.Leader, err)
		}
	})
}
