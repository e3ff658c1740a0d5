package cluster_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A source with an embedded store ends while its proposals to open handoffs keep arriving. If one
// were open at its end, the shard could neither return to its disk nor go to the target.
func TestNoHandoffOutlivesAStoredSource(t *testing.T) {
	t.Parallel()

	for _, end := range []string{"fence", "restart"} {
		t.Run(end, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { endStoredSource(t, simulated(t), end) })
		})
	}
}

func endStoredSource(t *testing.T, bed *testbed, end string) {
	t.Helper()

	cfg := cluster.Config{Keys: keys(t), Shards: 32, FenceAfter: 3 * lease, DataDir: t.TempDir()}
	leader := bed.found(t, cfg)
	cfg.Join = []string{leader.GossipAddr()}
	cfg.DataDir = t.TempDir()
	cfg.Storage = ownership.StorageLocal
	source := bed.start(t, cfg)
	poll(t, "the source has a lease", source.Leased)

	var last segue.SessionID

	// Each shard has its own session, so that aborting all takes many entries.
	openAll := func(from, to *running, commit bool) {
		for id, s := range leader.shards() {
			last++
			if s.Owner != from.ID() || s.Session.ID != 0 {
				continue
			}

			leader.propose(t, ownership.Open{
				Session: last, From: from.ID(), FromInc: from.Inc(), To: to.ID(), ToInc: to.Inc(),
				Shards: []ownership.ShardEpoch{{Shard: segue.ShardID(id), Epoch: s.Epoch}},
			})

			if commit {
				leader.propose(t, ownership.Commit{Session: last, Shards: []ownership.Tally{{Shard: segue.ShardID(id)}}})
			}
		}
	}

	poll(t, "the source owns all shards", func() bool {
		openAll(leader, source, true)

		return !slices.ContainsFunc(leader.shards(), func(s ownership.Shard) bool { return s.Owner != source.ID() })
	})

	openAll(source, leader, false)
	source.crash(t)

	if end == "restart" {
		bed.start(t, cfg)
	}

	// React to every entry, so that an Open falls between the aborts and the end of the source.
	for deadline := time.After(soon); ; {
		changed := leader.Changed()

		if m, _ := leader.member(source.ID()); m.Fenced || m.Inc != source.Inc() {
			break
		}

		openAll(source, leader, false)

		select {
		case <-changed:
		case <-deadline:
			t.Fatal("the source has not ended")
		}
	}

	for id, s := range leader.shards() {
		if s.LastOutcome != ownership.OutcomeAborted {
			t.Errorf("the last session of shard %d is %s, want it aborted", id, s.LastOutcome)
		}
	}
}

func (r *running) shards() (list []ownership.Shard) {
	r.Table(func(t *ownership.Table) { list = slices.Clone(t.Shards) })

	return list
}

// propose appends a command, which the table may refuse.
func (r *running) propose(t *testing.T, cmd ownership.Command) {
	t.Helper()

	ctx, cancel := context.WithTimeout(t.Context(), soon)
	defer cancel()

	if _, err := r.Propose(ctx, cmd); err != nil {
		t.Fatalf("propose %s: %v", cmd.Type(), err)
	}
}

// The leader must resume a dead source to abort its handoffs, which must not cost its other shards their former mirror.
func TestFormerMirrorOutlastsTheAbortOfAHandoff(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		bed := simulated(t)
		cfg := cluster.Config{Keys: keys(t), Shards: 2, FenceAfter: 6 * lease, DataDir: t.TempDir()}
		leader := bed.found(t, cfg)
		cfg.Join, cfg.Storage = []string{leader.GossipAddr()}, ownership.StorageLocal
		cfg.Mirrored = func() []segue.ShardID { return []segue.ShardID{0} }
		cfg.DataDir = t.TempDir()
		owner := bed.start(t, cfg)
		cfg.DataDir = t.TempDir()
		mirror := bed.start(t, cfg)
		poll(t, "both have a lease", func() bool { return owner.Leased() && mirror.Leased() && !leader.shards()[1].Owner.IsZero() })

		var last segue.SessionID

		open := func(id segue.ShardID, from, to *running, pair, commit bool) {
			last++
			leader.propose(t, ownership.Open{
				Session: last, From: from.ID(), FromInc: from.Inc(), To: to.ID(), ToInc: to.Inc(), Pair: pair,
				Shards: []ownership.ShardEpoch{{Shard: id, Epoch: leader.shards()[id].Epoch}},
			})

			if commit {
				leader.propose(t, ownership.Commit{Session: last, Shards: []ownership.Tally{{Shard: id}}})
			}
		}

		leader.propose(t, ownership.SetLevel{Level: ownership.LevelSuspend})
		open(0, leader, owner, false, true)
		open(1, leader, owner, false, true)
		leader.propose(t, ownership.AssignMirror{Moves: []ownership.Move{{To: mirror.ID()}}})
		open(0, owner, mirror, true, true)
		open(1, owner, leader, false, false)

		owner.crash(t)
		mirror.crash(t)
		bed.start(t, cfg)

		poll(t, "the owner is fenced", func() bool {
			m, _ := leader.member(owner.ID())

			return m.Fenced
		})

		leader.Table(func(table *ownership.Table) {
			if former, outcome := table.FormerMirrorOf(0), table.Shards[1].LastOutcome; former != mirror.ID() || outcome != ownership.OutcomeAborted {
				t.Errorf("the former mirror is %s and the handoff %s; want %s and an abort", former, outcome, mirror.ID())
			}
		})
	})
}
