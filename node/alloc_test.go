//go:build !race

package node_test

import (
	"testing"

	"github.com/segue-cluster/segue/node"
)

// Calls of processes of the same node allocate little: what every one of them
// leaves behind decides how often the garbage collector runs. The race detector
// allocates too.
func TestAllocations(t *testing.T) { // not parallel: it counts what all of the program allocates
	n := newLoopbackNodes(t, node.Config{Kinds: []node.Kind{counterKind()}}).Node(0)

	for _, c := range []struct {
		name string
		call func() error
		most float64
	}{
		{"call", func() error { return increment(t.Context(), n, "counter/1") }, 5},
		{"query", func() error { return query(t.Context(), n, "counter/1") }, 3},
	} {
		if err := c.call(); err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}

		got := testing.AllocsPerRun(5000, func() {
			if err := c.call(); err != nil {
				t.Fatalf("%s: %v", c.name, err)
			}
		})
		if got > c.most {
			t.Errorf("a %s makes %.0f allocations, want at most %.0f", c.name, got, c.most)
		}

		t.Logf("%s: %.1f allocations", c.name, got)
	}
}
