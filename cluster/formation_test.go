package cluster_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/wire"
)

// Three nodes that expect three form one cluster, not before the third is
// there, and not with one that expects another number. All can leave at once.
func TestFormation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bed := simulated(t)
		cfg := cluster.Config{Keys: keys(t), Expect: 3}
		list := []*running{bed.start(t, cfg)}
		cfg.Join = []string{list[0].GossipAddr()}
		list = append(list, bed.start(t, cfg))

		for _, r := range list {
			r.says(t, "found 2 of 3 expected nodes")
		}

		other := cfg
		other.Expect = 5
		stranger := bed.start(t, other)
		stranger.says(t, "this node expects 5 nodes")
		stranger.says(t, "expects 3: start all nodes with the same --expect")
		list[0].says(t, "expects 5: start all nodes with the same --expect")
		stranger.crash(t)

		for _, r := range append(list, stranger) {
			if s := r.Status(); !s.Virgin || s.Cluster != (ownership.ClusterID{}) || r.Shards() != 0 || r.Joined() {
				t.Errorf("before the third node is there: %+v with %d shards, want none of it", s, r.Shards())
			}
		}

		list = append(list, bed.start(t, cfg))

		for _, r := range list {
			poll(t, r.ID().String()+" has a lease", r.Leased)
		}

		for _, r := range list {
			poll(t, r.ID().String()+" knows three voters", func() bool { return voters(r) == 3 })

			if got := r.Status().Cluster; got == (ownership.ClusterID{}) || got != list[0].Status().Cluster {
				t.Errorf("cluster id = %x, want that of the others, %x", got, list[0].Status().Cluster)
			}
		}

		leaveAll(t, list)
	})
}

// More nodes than are expected form one cluster, too.
func TestFormationOfTooMany(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bed := simulated(t)
		cfg := cluster.Config{Keys: keys(t), Expect: 3}
		list := []*running{bed.start(t, cfg)}
		cfg.Join = []string{list[0].GossipAddr()}

		for range 4 {
			list = append(list, bed.start(t, cfg))
		}

		for _, r := range list {
			poll(t, r.ID().String()+" has a lease", r.Leased)

			if got := r.Status().Cluster; got != list[0].Status().Cluster {
				t.Errorf("cluster id = %x, want that of the others, %x", got, list[0].Status().Cluster)
			}
		}
	})
}

func voters(r *running) (n int) {
	for _, m := range r.Members() {
		if m.Raft.Votes() {
			n++
		}
	}

	return n
}

// leaveAll makes all nodes leave at once, and checks that none waits long for the others.
func leaveAll(t *testing.T, list []*running) {
	t.Helper()

	ctx, cancel := context.WithTimeout(context.Background(), soon)
	defer cancel()

	began := time.Now()

	var wg sync.WaitGroup
	for _, r := range list {
		wg.Go(func() {
			if err := r.Leave(ctx); err != nil && !errors.Is(err, cluster.ErrNobody) {
				t.Errorf("Leave of %s = %v, want nil or %v", r.ID(), err, cluster.ErrNobody)
			}

			r.crash(t)
		})
	}

	wg.Wait()
	t.Logf("all left after %v", time.Since(began).Round(time.Millisecond))
}

// A node that meets a cluster by gossip, and gets no answers, does not say that there
// is no leader. It joins when it is answered.
func TestJoinWithoutAnswers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bed := simulated(t)
		cfg := cluster.Config{Keys: keys(t)}
		first := bed.found(t, cfg)
		first.unresponsive.Store(true)

		cfg.Join = []string{first.GossipAddr()}
		late := bed.start(t, cfg)
		late.says(t, first.name.String()+" was discovered but is not responding")

		first.unresponsive.Store(false)
		poll(t, "it has a lease", late.Leased)
	})
}

// A node that is configured only to join never forms a cluster, alone or with other such nodes. It joins as soon
// as there is a cluster.
func TestFailedJoin(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bed := simulated(t)
		k := keys(t)
		unused := bed.unusedAddr()
		first := bed.start(t, cluster.Config{Keys: k, Join: []string{unused}})
		first.says(t, unused)

		second := bed.start(t, cluster.Config{Keys: k, Join: []string{first.GossipAddr()}})
		second.says(t, "none of the discovered nodes belongs to a cluster")

		for deadline := time.Now().Add(time.Second); time.Now().Before(deadline); {
			for _, r := range []*running{first, second} {
				if s := r.Status(); !s.Virgin || r.Shards() != 0 || r.Joined() {
					t.Fatalf("a node that was only to join formed a cluster: %+v", s)
				}
			}

			<-time.After(10 * time.Millisecond)
		}

		founder := bed.start(t, cluster.Config{Keys: k, Expect: 1, Join: []string{second.GossipAddr()}})

		for _, r := range []*running{founder, first, second} {
			poll(t, r.ID().String()+" is a member with a lease", r.Leased)

			if got := r.Status().Cluster; got != founder.Status().Cluster {
				t.Errorf("cluster id = %x, want that of the founder, %x", got, founder.Status().Cluster)
			}
		}
	})
}

// A node whose version of Segue is too old for the cluster is told so, which ends it, and
// nothing is written for it.
func TestNodeOfAnOldVersion(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bed := simulated(t)
		r, old := bed.found(t, cluster.Config{Keys: keys(t)}), segue.NodeID{1}

		synctest.Wait() // the founder writes entries of its own at the instant at which it gets its lease

		before := r.Status().Applied

		join, err := wire.Marshal(&ownership.Join{Node: old, Start: 1, Name: "test_0.9.0@old", Release: "0.9.0"})
		if err != nil {
			t.Fatal(err)
		}

		request, err := wire.Marshal(&struct {
			Op   uint8  `msgpack:"o"` // 3 is codeJoin
			Body []byte `msgpack:"b"`
		}{3, join})
		if err != nil {
			t.Fatal(err)
		}

		var answer struct {
			Code   segue.Code `msgpack:"c"`
			Detail string     `msgpack:"d"`
		}

		if err := wire.UnmarshalOpen(r.Control(t.Context(), old, request), &answer, wire.Limits{}); err != nil {
			t.Fatal(err)
		}

		if answer.Code != segue.ErrUnsupported.Code() || !strings.Contains(answer.Detail, "rebuild this release with a newer Segue") {
			t.Errorf("answer = %+v, want %s and what to do", answer, segue.ErrUnsupported.Code())
		}

		if after := r.Status().Applied; after != before {
			t.Errorf("%d entries were written for a node that cannot join", after-before)
		}
	})
}

// The compiler cannot tell that an operation lacks a handler.
func TestEveryOperationHasAHandler(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		if codes := simulated(t).found(t, cluster.Config{Keys: keys(t)}).Unserved(); len(codes) > 0 {
			t.Errorf("the operations %v have no handler", codes)
		}
	})
}
