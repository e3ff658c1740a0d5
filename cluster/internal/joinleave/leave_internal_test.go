package joinleave

import (
	"errors"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/fsm"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A stopping node waits for peers that keep running, and for members that may only be partitioned.
func TestStays(t *testing.T) {
	const fenceAfter = 30 * time.Second

	now := time.Now()
	failed := gossip.Member{Status: gossip.StatusFailed, Since: now}
	long := gossip.Member{Status: gossip.StatusFailed, Since: now.Add(-fenceAfter)}
	stopping := gossip.Member{Status: gossip.StatusAlive, Meta: gossip.Meta{Flags: gossip.FlagStopping}}

	for _, tt := range []struct {
		what   string
		m      gossip.Member
		member bool
		want   bool
	}{
		{"alive", gossip.Member{Status: gossip.StatusAlive}, true, true},
		{"alive and about to join", gossip.Member{Status: gossip.StatusAlive}, false, true},
		{"suspected", gossip.Member{Status: gossip.StatusSuspect}, true, true},
		{"the node itself", gossip.Member{Status: gossip.StatusAlive, Self: true}, true, false},
		{"stopping", stopping, true, false},
		{"leaving", gossip.Member{Status: gossip.StatusLeaving}, true, false},
		{"gone", gossip.Member{Status: gossip.StatusLeft}, true, false},
		{"failed lately", failed, true, true},
		{"failed so long ago that it is given up", long, true, false},
		{"failed after it left the cluster", failed, false, false},
	} {
		if got := stays(&tt.m, tt.member, fenceAfter); got != tt.want {
			t.Errorf("stays(%s) = %v, want %v", tt.what, got, tt.want)
		}
	}
}

// A stopping node without a handoff target waits for a peer that is about to join, such as one that has just
// restarted.
func TestComes(t *testing.T) {
	const within = 30 * time.Second

	now := time.Now()

	for _, tt := range []struct {
		what  string
		m     gossip.Member
		start uint64 // the peer's start token in the table
		want  bool
	}{
		{"a new node", gossip.Member{Start: 7, Status: gossip.StatusAlive, Since: now}, 0, true},
		{"one that started again", gossip.Member{Start: 7, Status: gossip.StatusAlive, Since: now}, 6, true},
		{"a member", gossip.Member{Start: 7, Status: gossip.StatusAlive, Since: now}, 7, false},
		{"the node itself", gossip.Member{Start: 7, Status: gossip.StatusAlive, Since: now, Self: true}, 0, false},
		{"one that stops", gossip.Member{Start: 7, Status: gossip.StatusLeaving, Since: now}, 0, false},
		{"one that failed", gossip.Member{Start: 7, Status: gossip.StatusFailed, Since: now}, 0, false},
		{"one that cannot join", gossip.Member{Start: 7, Status: gossip.StatusAlive, Since: now.Add(-within)}, 0, false},
	} {
		if got := comes(&tt.m, tt.start, within); got != tt.want {
			t.Errorf("comes(%s) = %v, want %v", tt.what, got, tt.want)
		}
	}
}

// A wait for a log entry fails once this node has left. No entry will arrive, and the waiting request would delay
// the node's exit.
func TestNobodyWaitsForANodeThatHasLeft(t *testing.T) {
	m := fsm.New(fsm.Hooks{})
	waiting := make(chan error, 1)

	go func() { waiting <- m.Until(t.Context(), func(*ownership.Table) bool { return false }) }()

	m.Stop()

	if err := <-waiting; !errors.Is(err, segue.ErrStopping) {
		t.Errorf("until() = %v, want %v", err, segue.ErrStopping)
	}
}
