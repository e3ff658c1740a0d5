package cookie_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/cookie"
)

func TestNext(t *testing.T) {
	t.Parallel()

	rest := cookie.Node{Name: "rest", Uses: "old", Accepts: []string{"old"}, File: "old"}
	placed := cookie.Node{Name: "placed", Uses: "old", Accepts: []string{"old"}, File: "old", Next: "new"}
	installed := cookie.Node{Name: "installed", Uses: "old", Accepts: []string{"old", "new"}, File: "old", Next: "new"}
	used := cookie.Node{Name: "used", Uses: "new", Accepts: []string{"new", "old"}, File: "new"}
	fixed := cookie.Node{Name: "fixed", Uses: "new", Accepts: []string{"new", "old"}, File: "old", Next: "new"} // its files cannot be replaced
	removed := cookie.Node{Name: "removed", Uses: "new", Accepts: []string{"new"}, File: "new"}
	away := cookie.Node{Name: "away", Problem: "it does not answer"}

	for _, tt := range []struct {
		nodes []cookie.Node
		want  cookie.Step
		key   string
		says  string // in the error
	}{
		{[]cookie.Node{rest, rest}, cookie.Finished, "old", ""},
		{[]cookie.Node{placed, placed}, cookie.Install, "new", ""},
		{[]cookie.Node{installed, placed}, cookie.Install, "new", ""},
		{[]cookie.Node{installed, installed}, cookie.Use, "new", ""},
		{[]cookie.Node{installed, used}, cookie.Use, "new", ""},
		{[]cookie.Node{used, installed}, cookie.Use, "new", ""},
		{[]cookie.Node{used, fixed}, cookie.Remove, "new", ""},
		{[]cookie.Node{removed, used}, cookie.Remove, "new", ""},
		{[]cookie.Node{removed, removed}, cookie.Finished, "new", ""},
		{[]cookie.Node{placed, rest, placed}, 0, "", "(old: rest; new: placed, placed)"},
		{[]cookie.Node{used, away}, 0, "", "away: it does not answer"},
	} {
		step, key, err := cookie.Next(tt.nodes)
		if step != tt.want || key != tt.key || (err == nil) != (tt.says == "") || (err != nil && !strings.Contains(err.Error(), tt.says)) {
			t.Errorf("Next(%v) = %s, %q, %v, want %s, %q, %q", tt.nodes, step, key, err, tt.want, tt.key, tt.says)
		}
	}
}

// Whichever nodes complete a step or restart, all nodes accept each other's keys at all times, and a resumed
// rotation finishes.
func TestNodesUnderstandEachOther(t *testing.T) {
	t.Parallel()

	for seed := range uint64(2000) {
		rng := rand.New(rand.NewPCG(seed, 1))

		nodes := make([]cookie.Node, 1+rng.IntN(5))
		for i := range nodes {
			nodes[i] = cookie.Node{Name: fmt.Sprint(i), Uses: "old", Accepts: []string{"old"}, File: "old", Next: "new"}
		}

		last := cookie.Step(0)

		for range 200 {
			step, key, err := cookie.Next(nodes)
			if err != nil || step < last {
				t.Fatalf("seed %d: Next(%v) = %s, %v after %s", seed, nodes, step, err, last)
			}

			last = step
			if step == cookie.Finished {
				break
			}

			for i := range nodes {
				if rng.IntN(3) > 0 {
					move(&nodes[i], step, key)
				}

				if rng.IntN(8) == 0 {
					restart(&nodes[i])
				}

				understand(t, seed, nodes)
			}

			if made := cookie.Made(step, key, nodes) == nil; made {
				if next, _, _ := cookie.Next(nodes); next == step {
					t.Fatalf("seed %d: every node made step %s, and it is due again: %v", seed, step, nodes)
				}
			}
		}

		if last != cookie.Finished {
			t.Fatalf("seed %d: the change does not end: %v", seed, nodes)
		}
	}
}

// move is what a node does for a step.
func move(n *cookie.Node, s cookie.Step, key string) {
	switch s {
	case cookie.Install:
		if !slices.Contains(n.Accepts, key) {
			n.Accepts = append(n.Accepts, key)
		}
	case cookie.Use:
		n.Uses = key
		n.Accepts = []string{key, "old"}
		n.File = key
		n.Next = ""
	case cookie.Remove:
		n.Accepts = []string{key}
	case cookie.Finished:
	}
}

// restart is what a node knows after a start, from its files: the old one is there
// until the last step.
func restart(n *cookie.Node) {
	n.Uses = n.File

	if n.Next != "" {
		n.Accepts = []string{n.File, n.Next}
	}
}

func understand(t *testing.T, seed uint64, nodes []cookie.Node) {
	t.Helper()

	for _, a := range nodes {
		for _, b := range nodes {
			if !slices.Contains(b.Accepts, a.Uses) {
				t.Fatalf("seed %d: %s does not understand %s: %v", seed, b.Name, a.Name, nodes)
			}
		}
	}
}
