package protocol

import "testing"

// yield hands a turn back, and requires the given answer to whether a caller waits.
func (s *emptyShard) yield(run Effect, awaited bool) {
	s.t.Helper()

	var out Effects

	if got := s.Yield(run.Process, run.Turn, s.at, &out); got != awaited {
		s.t.Errorf("().Yield() = %v, want %v", got, awaited)
	}

	s.expect(out)
}

func (s *emptyShard) finish(run Effect, want ...EffectKind) (out Effects) {
	s.t.Helper()
	s.Ran(run.Process, run.Turn, &Ran{Exists: true}, s.at, &out)

	return s.expect(out, want...)
}

// A timer that has yielded is offered again for the first caller only, and nothing overtakes it.
func TestYieldedTimerKeepsItsPlace(t *testing.T) {
	s := newEmptyShard(t)
	run := s.conclude(s.write("a", EffectAnnounce), true, EffectRun)[0]
	s.finish(run, EffectReply)

	var first, second, proceeded Effects

	s.Fire(run.Process, "first", s.at, &first)
	s.yield(first[0], false)
	s.Fire(run.Process, "second", s.at, &second)
	s.expect(second)

	if busy := s.RunningTurns(0, 0); len(busy) > 0 {
		t.Errorf("running turns %v, want none", busy)
	}

	s.yield(s.write("a", EffectRun)[0], true)
	s.Leased(s.at, &proceeded)
	s.expect(proceeded)
	s.Proceed(run.Process, s.at, &proceeded)

	run = s.expect(proceeded, EffectRun)[0]
	for _, want := range []string{"first", "second"} {
		if run.Timer != want {
			t.Fatalf("timer %q runs, want %q", run.Timer, want)
		}

		run = s.finish(run, EffectRun)[0]
	}

	s.finish(run, EffectReply)
}

func TestExpiredCallThatYieldedDelaysNoOther(t *testing.T) {
	s := newEmptyShard(t)
	s.finish(s.conclude(s.write("a", EffectAnnounce), true, EffectRun)[0], EffectReply)
	s.yield(s.write("a", EffectRun)[0], true)

	s.at.Now = 101
	s.write("a", EffectRefuse, EffectRun)
}

func TestExpiredCallThatYieldedIsNotForwarded(t *testing.T) {
	s := newEmptyShard(t)
	run := s.conclude(s.write("a", EffectAnnounce), true, EffectRun)[0]
	s.yield(run, true)

	var out Effects

	s.at.Now = 101
	s.FlipAt(run.Process, s.at, &out)
	s.expect(out, EffectRefuse)
}
