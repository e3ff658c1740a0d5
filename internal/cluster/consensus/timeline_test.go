package consensus_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/internal/cluster/consensus"
)

// The timeline outlasts compaction and a restart. An abandoned log is gone at the next start, and the term stays.
func TestTimelineLastsUntilTheLogIsAbandoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		p := newPeer(t, newNetwork(), open(t, dir), compact)
		must(t, p.Bootstrap(t.Context(), ids(p)))
		must(t, p.store.SetIncarnation(7))

		index := propose(t, leaderOf(t, p.run(t)), 0, 100)
		<-time.After(time.Minute)
		must(t, p.stop())

		want := p.Timeline()
		if snapshots, err := consensus.Snapshots(p.store).List(); err != nil || len(snapshots) == 0 || want.End() != index {
			t.Fatalf("timeline = %v with the snapshots %v, %v; want it to end at %d, after a snapshot", want, snapshots, err, index)
		}

		p = newPeer(t, newNetwork(), reopen(t, dir, p.store))
		if got := p.Timeline(); !slices.Equal(got, want) {
			t.Errorf("timeline after a restart = %v, want %v", got, want)
		}

		propose(t, leaderOf(t, p.run(t)), 100, 1)
		must(t, p.AbandonLog())
		propose(t, p, 101, 1) // a running node keeps its log
		must(t, p.stop())

		id := p.ID()
		p = newPeer(t, newNetwork(), reopen(t, dir, p.store))

		last, err := p.store.Last()
		must(t, err)

		if got := p.store.Identity(); last != 0 || len(p.Timeline()) > 0 || got.Node != id || got.Incarnation != 0 || !p.HasState() {
			t.Errorf("the log ends at %d, with the timeline %v, the identity %+v and a term: %t; want only the ID and the term",
				last, p.Timeline(), got, p.HasState())
		}
	})
}
