package node_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

// A node with a data directory tells how much space its disk has left.
func TestFreeSpaceIsMeasured(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t)

		n := c.Start(node.Config{Name: "one", DataDir: t.TempDir(), Shards: 4, Kinds: []node.Kind{counterKind()}})

		if _, text := n.Probe(c.ctx, "/metrics"); !strings.Contains(text, "\nsegue_disk_free_bytes ") {
			t.Errorf("the metrics do not say how much space is left: %s", text)
		}
	})
}

// A node reports that its data directory was removed. It keeps running, but a checkpoint written there would be
// lost.
func TestALostDirectoryIsNoticed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "data")
		c := newNodes(t, node.Config{DataDir: dir, Shards: 4, Kinds: []node.Kind{counterKind()}})

		look := func() admin.Status {
			s, err := c.Node(0).Admin().Status(c.ctx)
			if err != nil {
				t.Fatal(err)
			}

			return s
		}

		if s := look(); slices.ContainsFunc(s.Reasons, func(why string) bool { return strings.Contains(why, dir) }) {
			t.Errorf("the directory is there, and the status is %s, %q", s.Health, s.Reasons)
		}

		if err := os.Rename(dir, dir+".away"); err != nil {
			t.Fatal(err)
		}

		if s := look(); s.Health != admin.Degraded || lacks(strings.Join(s.Reasons, " "), []string{dir, "was removed or replaced"}) {
			t.Errorf("the directory is gone, and the status is %s, %q, want %s, and why", s.Health, s.Reasons, admin.Degraded)
		}
	})
}
