package handoff

import (
	"testing"
	"time"
)

// The backoff after repeated failures applies to one target. A replacement gets the shard at once.
func TestBackoffIsForOnePeer(t *testing.T) {
	t.Parallel()

	var b backoff

	for range 3 {
		b.failed(peer(nodeA), time.Minute)
	}

	now := time.Now()

	for _, tt := range []struct {
		with  Peer
		after time.Duration
		want  bool
	}{
		{peer(nodeA), 0, true},
		{peer(nodeA), 3 * time.Minute, true},
		{peer(nodeA), 5 * time.Minute, false},
		{peer(nodeB), 0, false},
		{Peer{Node: nodeID(nodeA), Inc: peer(nodeA).Inc + 1}, 0, false},
	} {
		if got := b.holds(tt.with, now.Add(tt.after)); got != tt.want {
			t.Errorf("holds(%v) after %v = %t, want %t", tt.with, tt.after, got, tt.want)
		}
	}

	for range 10 {
		b.failed(peer(nodeA), time.Minute)
	}

	if b.holds(peer(nodeA), time.Now().Add(9*time.Minute)) {
		t.Error("the backoff has no upper bound")
	}

	b.failed(peer(nodeB), time.Minute)

	if b.holds(peer(nodeB), now.Add(2*time.Minute)) {
		t.Error("a peer inherited the backoff of another peer")
	}
}
