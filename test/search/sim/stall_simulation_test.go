//go:build simulation

package sim_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/consensus"
	"github.com/segue-cluster/segue/internal/testkit/sabotage"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguemap"
)

func TestPausesOfDisksKeepVolatileState(t *testing.T) {
	for name, stalled := range map[string][]int{"leader": {0}, "follower": {1}, "both followers": {1, 2}, "all": {0, 1, 2}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { stallDisks(t, stalled) })
		})
	}
}

func stallDisks(t *testing.T, stalled []int) {
	t.Helper()

	const keys = 40

	c := testcluster.New(t, testcluster.Config{})
	values := seguemap.MustDefine[int]("values", 1)
	dirs := []string{t.TempDir(), t.TempDir(), t.TempDir()}
	config := func(dir string) node.Config {
		return node.Config{Kinds: []node.Kind{values.Kind()}, Shards: 6, Voters: 3, DataDir: dir}
	}

	for _, dir := range dirs {
		c.Start(config(dir))
	}

	nodes := c.Nodes()
	healthy := func() bool {
		return !slices.ContainsFunc(nodes, func(n *testcluster.Node) bool {
			s, err := n.Admin().Status(t.Context())

			return err != nil || s.Health != admin.Healthy || s.VotersHealthy != 3
		})
	}

	c.Await("three healthy voters", healthy)

	for i := range keys {
		if err := values.Open(nodes[0].Node).Put(t.Context(), fmt.Sprint(i), i+1); err != nil {
			t.Fatal(err)
		}
	}

	recovered := make(chan struct{})

	sabotage.BreakDisks(func(path string) error {
		if slices.Contains(stalled, slices.Index(dirs, filepath.Dir(path))) {
			<-recovered
		}

		return nil
	})

	defer sabotage.BreakDisks(func(string) error { return nil })

	c.Launch(config("")) // joining requires a write to the Raft log
	c.Advance(2 * consensus.LongStallLimit)

	for _, n := range nodes {
		s, err := n.Admin().Status(t.Context())
		if err != nil || s.Health == admin.Healthy || !strings.Contains(fmt.Sprint(s.Reasons), "is stalled") {
			t.Errorf("status of %s = %s %q, %v; want a stalled disk", n.Name(), s.Health, s.Reasons, err)
		}
	}

	close(recovered)
	c.Await("the recovery", healthy)

	for i := range keys {
		if got, _, err := values.Open(nodes[0].Node).Get(t.Context(), fmt.Sprint(i)); err != nil || got != i+1 {
			t.Errorf("value %d = %d, %v; want %d", i, got, err, i+1)
		}
	}
}
