package rollout_test

import (
	"errors"
	"testing"

	"pgregory.net/rapid"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
)

// For any sequence of node and operator actions, every step upholds the package's guarantees, and the rollout ends
// once the actions stop.
func TestRolloutsEnd(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := newSim(t, uint32(rapid.IntRange(1, 64).Draw(t, "shards")))
		s.rapid = t

		for range rapid.IntRange(1, 6).Draw(t, "old nodes") {
			s.join(old, true)
		}

		s.place()

		for range rapid.IntRange(1, 6).Draw(t, "new nodes") {
			s.join(next, true)
		}

		s.join(next, false) // a keeper

		// The failure rate varies between clusters, from none to high.
		rate := rapid.SampledFrom([]int{0, 5, 40}).Draw(t, "percent of stubborn shards")
		for i := range s.stubborn {
			if rapid.IntRange(0, 99).Draw(t, "stubborn") < rate {
				s.stubborn[i] = rapid.SampledFrom([]stubbornness{bound, immovable}).Draw(t, "how")
			}
		}

		s.start(next)

		for i := range rapid.IntRange(0, 120).Draw(t, "events") {
			s.event(int64(i))
		}

		s.settle()
	})
}

// event applies one random event.
func (s *sim) event(now int64) {
	shard := segue.ShardID(rapid.IntRange(0, len(s.table.Shards)-1).Draw(s.rapid, "shard"))

	members := s.members()
	if len(members) == 0 {
		s.join(old, true)

		members = s.members()
	}

	node := members[rapid.IntRange(0, len(members)-1).Draw(s.rapid, "node")]

	switch rapid.SampledFrom([]string{
		"step", "step", "step", "step", "carry", "carry", "carry", "some", "some", "succeed", "drain", "drain",
		"fence", "mark", "unmark", "join", "restart", "abort", "start", "undo", "operator", "balance",
		"pause", "resume", "resume", "promote", "supersede", "judge", "judge",
	}).Draw(s.rapid, "event") {
	case "step":
		s.step(now)
	case "carry":
		s.carry(shard, rapid.SampledFrom([]string{"commit", "commit", "bake", "abort", "hold", "open"}).Draw(s.rapid, "outcome"))
	case "some": // several owners make progress
		for i := range s.table.Shards {
			if i%3 == int(shard)%3 {
				s.carry(segue.ShardID(i), "commit")
			}
		}
	case "succeed":
		s.succeed(shard)
	case "drain":
		s.drain()
	case "balance":
		s.balance()
	case "fence":
		if len(members) > 1 {
			s.must(ownership.Fence{Node: node, Inc: s.table.Members[node].Inc, Reason: "lease"})
		}
	case "mark":
		s.must(ownership.Drain{Node: node, Inc: s.table.Members[node].Inc, On: true})
	case "unmark":
		s.must(ownership.Drain{Node: node, Inc: s.table.Members[node].Inc})
	case "join":
		s.join(rapid.SampledFrom([]string{old, next, third}).Draw(s.rapid, "release"), true)
	case "restart":
		s.restart(node, rapid.SampledFrom([]string{s.table.Members[node].Release, old, next}).Draw(s.rapid, "release"))
	case "abort":
		s.abort(now)
	case "pause":
		s.pause(now)
	case "resume":
		s.resume(now)
	case "promote":
		s.promote(now)
	case "start":
		s.start(rapid.SampledFrom([]string{old, next}).Draw(s.rapid, "release"))
	case "undo":
		s.undo()
	case "supersede":
		s.supersede(rapid.SampledFrom([]string{old, next, third}).Draw(s.rapid, "release"), now)
	case "judge":
		s.judge(rapid.SampledFrom([]gate.Verdict{gate.Pass, gate.Pass, gate.NoData, gate.Fail}).Draw(s.rapid, "verdict"), now)
	case "operator":
		s.apply(ownership.Assign{Moves: []ownership.Move{{Shard: shard, To: node}}, Cause: ownership.CauseOperator})
	}
}

// later is a time after all bake periods and stage waits.
func (s *sim) later() int64 {
	s.now += 100_000

	return s.now
}

func (s *sim) start(to string) {
	r := rollout.Request{
		ID: segue.NewNodeID().String(), To: to,
		Stages: rapid.SampledFrom([][]uint8{nil, {100}, {1, 2, 3, 100}, {50, 100}}).Draw(s.rapid, "stages"),
		Bake:   rapid.SampledFrom([]int64{0, 0, 1, 50}).Draw(s.rapid, "bake"),

		Gates:     rapid.SampledFrom([][]string{nil, {"errors", "latency"}}).Draw(s.rapid, "gates"),
		StageTime: rapid.SampledFrom([]int64{0, 0, 1, 50, ownership.StageHold}).Draw(s.rapid, "stage time"),
	}
	s.request(r)
}

func (s *sim) undo() {
	if r, err := rollout.Undo(s.table, segue.NewNodeID().String(), "me", "slow"); err == nil {
		s.request(r)
	} else if !errors.Is(err, segue.ErrRefused) {
		s.t.Fatalf("Undo() = %v, want ErrRefused", err)
	}
}

func (s *sim) request(r rollout.Request) {
	cmd, err := rollout.Start(s.table, r, 1)

	switch {
	case err == nil:
		s.must(cmd)

		again, err := rollout.Start(s.table, r, 1)
		if err != nil {
			s.t.Fatalf("Start(%+v) once more = %v", r, err)
		}

		s.must(again)
	case !errors.Is(err, segue.ErrRefused) && !errors.Is(err, segue.ErrNotFound):
		s.t.Fatalf("Start(%+v) = %v, want ErrRefused or ErrNotFound", r, err)
	}
}

// supersede simulates an operator's request for a different release during a rollout.
func (s *sim) supersede(to string, now int64) {
	r := rollout.Request{ID: segue.NewNodeID().String(), To: to}

	switch cmd, done, err := rollout.Supersede(s.table, r, "another one comes", now); {
	case err == nil && !done:
		s.must(cmd)

		_, done, err = rollout.Supersede(s.table, r, "another one comes", now)
		if !done && s.last().Undoes == 0 {
			s.t.Fatalf("Supersede(%+v) = %v, and is not done", r, err)
		}
	case err != nil && !errors.Is(err, segue.ErrRefused) && !errors.Is(err, segue.ErrNotFound):
		s.t.Fatalf("Supersede(%+v) = %v, want ErrRefused or ErrNotFound", r, err)
	}
}

func (s *sim) abort(now int64) {
	ro, ok := s.table.Active()
	if !ok {
		return
	}

	cmd, err := rollout.Abort(s.table, ro.Revision, "too slow", now)

	switch {
	case err == nil:
		s.must(cmd)
	case !errors.Is(err, segue.ErrRefused):
		s.t.Fatalf("Abort(%d) = %v, want ErrRefused", ro.Revision, err)
	}
}

// pause simulates an operator's pause, after which no step advances the rollout.
func (s *sim) pause(now int64) {
	ro, ok := s.table.Active()
	if !ok {
		return
	}

	cmd, err := rollout.Pause(s.table, ro.Revision, "paused by me", now)

	switch moves := ro.Phase == ownership.Progressing || ro.Phase == ownership.Gating || ro.Phase == ownership.Paused; {
	case moves != (err == nil), err != nil && !errors.Is(err, segue.ErrRefused):
		s.t.Fatalf("Pause of a rollout that is %s = %v", ro.Phase, err)
	case moves:
		s.must(cmd)

		if cmds := rollout.Step(s.table, now+1e9); ro.Phase != ownership.Paused || len(cmds) > 0 {
			s.t.Fatalf("a rollout that an operator paused is %s and advances: %+v", ro.Phase, cmds)
		}
	}
}

// resume simulates an operator's resume of a waiting rollout.
func (s *sim) resume(now int64) {
	ro, ok := s.table.Active()
	if !ok || (ro.Phase != ownership.Paused && ro.Phase != ownership.Gating) {
		return
	}

	cmd, err := rollout.Resume(s.table, ro.Revision, now)
	if err != nil {
		s.t.Fatalf("Resume(%d) = %v", ro.Revision, err)
	}

	s.must(cmd)
}

// promote simulates an operator's promotion of a rollout to its last stage.
func (s *sim) promote(now int64) {
	ro, ok := s.table.Active()
	if !ok {
		return
	}

	cmd, err := rollout.Promote(s.table, ro.Revision, now)

	switch {
	case err == nil:
		s.must(cmd)
	case !errors.Is(err, segue.ErrRefused):
		s.t.Fatalf("Promote(%d) = %v, want ErrRefused", ro.Revision, err)
	}
}

// resumePaused resumes the rollout if it is paused.
func (s *sim) resumePaused() {
	if ro, ok := s.table.Active(); ok && ro.Phase == ownership.Paused {
		s.resume(s.later())
	}
}

// judge applies a gate result to the rollout.
func (s *sim) judge(v gate.Verdict, now int64) {
	s.carryOut("Judge", func(t *ownership.Table) []ownership.Command {
		ro, _ := t.Active()
		if ro == nil {
			return rollout.Judge(t, rollout.Judgement{}, now)
		}

		return rollout.Judge(t, rollout.Judgement{Revision: ro.Revision, Verdict: v, Why: "because"}, now)
	})
}

// settle runs the simulation until nothing changes, and checks the final state.
func (s *sim) settle() {
	// Each stage takes an assignment, a wait and two advances. A drain may try a shard on each peer in turn, and a hold
	// occurs once in each direction.
	rounds := 40 + 4*len(s.table.Members)
	if ro, ok := s.table.Active(); ok {
		rounds += 6 * len(ro.Stages)
	}

	verdict := rapid.SampledFrom([]gate.Verdict{gate.Pass, gate.NoData, gate.Fail}).Draw(s.rapid, "last verdict")
	order := rapid.Permutation([]func(){func() { s.judge(verdict, s.later()) }, s.succeedAll, s.place, func() { s.step(s.later()) }, s.drain, s.carryAll, s.resumePaused}).Draw(s.rapid, "order")

	for range rounds {
		before := s.index

		for _, do := range order {
			do()
		}

		if s.idle(before) {
			s.checkEnd()

			return
		}
	}

	ro, _ := s.table.Active()
	s.t.Fatalf("the rollout is still active %d rounds after the last failure: %+v", rounds, ro)
}

// idle reports whether only refused commands were applied since the index.
func (s *sim) idle(before uint64) bool {
	vain := uint64(0)

	for _, m := range s.table.Members {
		if m.Draining && !m.Fenced {
			vain++ // its Leave is refused
		}
	}

	return s.index-before == vain
}

func (s *sim) checkEnd() {
	if len(s.table.Rollouts) == 0 {
		return
	}

	ro := s.table.Rollouts[len(s.table.Rollouts)-1]
	if !ro.Phase.Ended() && len(placement.Hosts(s.table, placement.Any)) == 0 {
		return // no node can take a shard
	}

	share := rollout.ShareOf(s.table, ro.To)

	// Other outcomes are checked when they occur, because the membership may have changed since.
	waits := ro.Phase == ownership.Progressing && len(s.hosts(ro.To)) == 0 &&
		(len(s.hosts(ro.From)) == 0 || share.At+share.Moving > 0) // stuck on draining nodes

	if !ro.Phase.Ended() && !waits {
		s.t.Fatalf("rollout %+v does not end, share %+v", ro, share)
	}
}
