package stored_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// A mirroredCluster has three hosts that save their shards and mirrors when all of them stop.
type mirroredCluster struct{ durability node.Durability }

func mirroredFile(file string, durability node.Durability) format {
	m := mirroredCluster{durability}

	return format{file, 6, m.write, m.check}
}

// start starts the hosts, with their data directories under root.
func (m mirroredCluster) start(c *testcluster.Cluster, root string, outage bool) *testcluster.Node {
	for _, name := range hosts {
		cfg := service(outage)
		cfg.Name, cfg.DataDir = name, filepath.Join(root, name)
		cfg.Mirrors, cfg.Checkpoint = 1, true
		cfg.Durability = m.durability
		cfg.Expect = len(hosts)

		for _, seed := range hosts {
			cfg.Join = append(cfg.Join, c.Addr(seed))
		}

		c.Launch(cfg)
	}

	c.WaitReady(c.Nodes()...)

	return c.Node(0)
}

func (m mirroredCluster) write(t *testing.T, c *testcluster.Cluster, path string) {
	t.Helper()

	root := t.TempDir()
	n := m.start(c, root, true)
	populate(t, c, n)

	c.Await("every shard has a mirror", func() bool {
		s, err := n.Admin().Status(t.Context())

		return err == nil && s.Shards.Mirrored == s.Shards.Total
	})

	c.MustStop(c.Nodes()...)
	pack(t, root, path)
}

// check opens the files without the disk of each host in turn, so that every saved mirror replaces its owner once.
func (m mirroredCluster) check(t *testing.T, path string) {
	t.Helper()

	for _, lost := range hosts {
		opener(func(t *testing.T, c *testcluster.Cluster, path string) *testcluster.Node {
			t.Helper()

			root := unpack(t, path)
			fleettest.Must(t, os.RemoveAll(filepath.Join(root, lost)))

			return m.start(c, root, false)
		}).check(t, path)
	}
}
