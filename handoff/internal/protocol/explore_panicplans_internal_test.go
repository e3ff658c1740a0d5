//go:build scenarios && !race

package protocol

import "testing"

// I13 holds if a handler panics at any step of a session. TestExploreMedium adds a second request, and
// exploreLargePanics faults.
func TestExplorePanics(t *testing.T) {
	for _, p := range panicPlans(1, 0) {
		t.Run(p.name, func(t *testing.T) { exploreFully(t, &p) })
	}
}
