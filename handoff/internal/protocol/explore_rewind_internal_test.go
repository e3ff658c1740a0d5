//go:build scenarios && !race

package protocol

import (
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// Whenever a shared store goes back in time, it has every acknowledged write again once the nodes
// have been told and are at rest. TestExploreMedium adds a store that both nodes share, and
// exploreLargeRewind the other kinds of session.
func TestExploreRewind(t *testing.T) {
	for _, p := range rewindPlans() {
		if strings.HasPrefix(p.name, "handoff") && p.storageOfB != ownership.StorageNone {
			t.Run(p.name, func(t *testing.T) { exploreFully(t, &p) })
		}
	}

	p := plan{storage: ownership.StorageShared, processes: 1, requests: [2]int{1, 0}, sessions: 1, faults: 1, kinds: "w", atomic: true}
	p.sabotage = "the other node is told of a rewind"
	if explore(&p, smallBounds).violation == "" {
		t.Error("no violation was found although the target is not told")
	}
}
