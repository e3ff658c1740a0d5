package rollout_test

import (
	"errors"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
)

// baking returns a cluster that moved 4 shards from 2 old nodes to 2 new ones at time 10. The old nodes mirror for 100
// ms.
func baking(t *testing.T) *sim {
	t.Helper()

	return bakingAs(t, "r")
}

func bakingAs(t *testing.T, request string) *sim {
	t.Helper()

	s := newSim(t, 4)
	for _, release := range []string{old, old} {
		s.join(release, true)
	}

	s.place()
	s.join(next, true)
	s.join(next, true)

	cmd, err := rollout.Start(s.table, rollout.Request{ID: request, To: next, Stages: []uint8{100}, Bake: 100}, 1)
	if err != nil {
		t.Fatal(err)
	}

	s.must(cmd)
	s.step(2)

	for i := range s.table.Shards {
		if !s.table.Bakes(segue.ShardID(i)) {
			t.Errorf("shard %d leaves no mirror", i)
		}

		s.carry(segue.ShardID(i), "bake")
	}

	s.step(10)
	s.wantPhase(ownership.Baking, "")

	return s
}

func (s *sim) mirrors() int {
	n := 0

	for _, row := range s.table.Shards {
		if row.Mirror.Session != 0 {
			n++
		}
	}

	return n
}

func TestBakeEnds(t *testing.T) {
	s := baking(t)

	s.step(109)
	if s.mirrors() != 4 {
		t.Errorf("%d mirrors before the end of the bake, want 4", s.mirrors())
	}

	s.wantPhase(ownership.Baking, "")
	s.step(110)
	s.wantPhase(ownership.Finalizing, "")
	s.step(110)
	s.step(110)
	s.wantPhase(ownership.Completed, "")

	if s.mirrors() != 0 {
		t.Errorf("%d mirrors are left", s.mirrors())
	}
}

func TestFinalize(t *testing.T) {
	s := baking(t)

	cmd, err := rollout.Finalize(s.table, 1, 20)
	if err != nil {
		t.Fatal(err)
	}

	s.must(cmd)
	s.step(20)
	s.step(20)
	s.wantPhase(ownership.Completed, "")

	if _, err := rollout.Finalize(s.table, 1, 20); !errors.Is(err, segue.ErrRefused) {
		t.Errorf("Finalize of a completed rollout = %v, want ErrRefused", err)
	}

	if _, err := rollout.Finalize(s.table, 2, 20); !errors.Is(err, segue.ErrNotFound) {
		t.Errorf("Finalize of no rollout = %v, want ErrNotFound", err)
	}
}

// A bake ends when no node is left to roll back to, so the next rollout need not wait.
func TestBakeEndsWithTheFormerRelease(t *testing.T) {
	s := baking(t)
	hosts := s.hosts(old)

	s.mark(hosts[0])
	s.step(20)
	s.wantPhase(ownership.Baking, "")
	s.mark(hosts[1])
	s.step(21)
	s.step(22)
	s.wantPhase(ownership.Completed, "")

	if s.mirrors() != 0 {
		t.Errorf("%d mirrors are left", s.mirrors())
	}
}

// Undoing a baking rollout completes it, and assigns every shard to its mirror.
func TestUndoInTheBake(t *testing.T) {
	s := baking(t)

	if _, err := rollout.Start(s.table, rollout.Request{ID: "s", To: old}, 20); !errors.Is(err, segue.ErrRefused) {
		t.Errorf("Start of another rollout in the bake = %v, want ErrRefused", err)
	}

	r, err := rollout.Undo(s.table, "u", "me", "slow")
	if err != nil {
		t.Fatal(err)
	}

	cmd, err := rollout.Start(s.table, r, 20)
	if err != nil {
		t.Fatal(err)
	}

	s.must(cmd)
	s.step(20)

	for i, row := range s.table.Shards {
		if row.Assigned != row.Mirror.Node || s.table.Bakes(segue.ShardID(i)) {
			t.Errorf("shard %d is assigned to %s with bake %v, want its mirror %s and no bake",
				i, row.Assigned, s.table.Bakes(segue.ShardID(i)), row.Mirror.Node)
		}
	}

	if ro, _ := s.table.Rollout(1); ro.Phase != ownership.Completed {
		t.Errorf("the rollout that is undone is %s, want completed", ro.Phase)
	}

	s.carryAll()
	s.step(30)
	s.wantPhase(ownership.Completed, "")
	s.wantShare(old, 4, 0, 0)
}

// Shards that failed over to their mirrors move and bake again.
func TestMirrorGivesOnWhatItTookOver(t *testing.T) {
	s := baking(t)
	s.fence(s.hosts(next)[0])
	s.succeedAll()
	s.wantShare(next, 2, 0, 0)
	s.step(20)
	s.wantPhase(ownership.Progressing, "2 shards left")
	s.step(20)
	s.carryAll()
	s.step(30)
	s.wantPhase(ownership.Baking, "")
	s.wantShare(next, 4, 0, 0)
}

// If an owner dies after the bake, the shards that failed over move again, and the rollout ends without another bake.
func TestFinalizingGoesOnWithoutAnOwner(t *testing.T) {
	s := baking(t)

	cmd, err := rollout.Finalize(s.table, 1, 20)
	if err != nil {
		t.Fatal(err)
	}

	s.must(cmd)
	s.fence(s.hosts(next)[0])
	s.succeedAll()
	s.wantShare(next, 2, 0, 0)
	s.step(21)
	s.wantPhase(ownership.Finalizing, "")
	s.carryAll()

	for range 3 {
		s.step(22)
	}

	s.wantPhase(ownership.Completed, "")
	s.wantShare(next, 4, 0, 0)

	if s.mirrors() != 0 {
		t.Errorf("%d mirrors are left", s.mirrors())
	}
}

// The mirrors on a leaving node end, so that no owner waits for it.
func TestDrainEndsMirrors(t *testing.T) {
	s := baking(t)
	s.mark(s.hosts(old)[0])
	s.drain()

	if s.mirrors() != 2 {
		t.Errorf("%d mirrors are left, want the 2 of the other node", s.mirrors())
	}
}
