//go:build scenarios

package succession_test

import (
	"testing"
)

// TestEveryAbsence explores every order of crashes, restarts, leader changes and decisions.
func TestEveryAbsence(t *testing.T) {
	t.Parallel()

	type path struct {
		*world

		trace string
	}

	states := 0

	for _, s := range setups() {
		start, all := newWorld(s), events(s)
		seen := map[state]bool{start.state(): true}

		for queue := []path{{start, ""}}; len(queue) > 0; queue = queue[1:] {
			from := queue[0]
			if !from.clone().recovers() {
				t.Fatalf("%+v: the shard waits although all nodes are back, after%s", s, from.trace)
			}

			for _, e := range all {
				next := from.clone()
				e.do(next)

				if next.violation != "" {
					t.Fatalf("%+v: %s, after%s; %s", s, next.violation, from.trace, e.name)
				}

				if key := next.state(); !next.settled() && !seen[key] {
					seen[key] = true
					queue = append(queue, path{next, from.trace + "; " + e.name})
				}
			}
		}

		states += len(seen)
	}

	t.Logf("%d states", states)
}
