package protocol

import (
	"slices"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// A reset gets into the full mailbox of a stuck process, and runs between the abandoned turn and the cutover. If its
// deadline has passed, or it cannot start, the loss is recorded.
func TestResetOfAStuckProcessPrecedesItsCutover(t *testing.T) {
	for name, tt := range map[string]struct {
		at   Moment
		pair bool
		runs bool
	}{
		"move":     {Moment{Now: 50, Lease: true}, false, true},
		"pairing":  {Moment{Now: 50, Lease: true}, true, true},
		"expired":  {Moment{Now: 101, Lease: true}, false, false},
		"no lease": {Moment{Now: 50}, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newEmptyShard(t)
			run := s.conclude(s.write("a", EffectAnnounce), true, EffectRun)[0]
			addr, self := run.Process, s.cfg.Self

			var out Effects

			s.Ran(addr, run.Turn, &Ran{Exists: true}, s.at, &out)
			s.write("a", EffectRun) // it hangs

			for range 3 {
				s.write("a")
			}

			s.write("a", EffectRefuse)

			session := view.Session{ID: 27, From: self, To: view.Peer{Node: segue.NodeID{2}, Inc: 2}, Index: 20, Pair: tt.pair}
			opened := view.View{Index: 20, Owner: self, Epoch: 13, Session: session, LastSession: 27, Assigned: session.To}

			if tt.pair {
				opened.Assigned, opened.AssignedMirror = view.Peer{}, session.To
			}

			s.Move(session)
			s.Applied(opened, s.at, &out)
			s.Frame(&frame.Frame{Kind: frame.KindWelcome, Session: 27, Index: 20}, s.at, &out)
			s.Flip(addr, &out)

			out = nil
			s.Request(addr, &record.Request{
				Client: record.ClientID{record.ClientLane, 99}, N: 1, Base: 1, Deadline: 100, Body: record.Body{Name: record.MessageReset},
			}, 99, s.at, &out)
			s.expect(out)

			find := func(kind EffectKind) int { return slices.IndexFunc(out, func(e Effect) bool { return e.Kind == kind }) }
			stuck := s.Stuck(s.at.Now, 0)[0]

			if !stuck.Discard || !s.Abandon(&stuck, record.Sealed{}, tt.at, &out) {
				t.Fatalf("the turn %+v is not given up for the reset", stuck)
			}

			if (find(EffectRun) >= 0) != tt.runs || (find(EffectLost) < 0) != tt.runs || (find(EffectFreeze) < 0) != tt.runs {
				t.Fatalf("effects %+v; want the reset instead of a loss and a cutover: %t", out, tt.runs)
			}

			if !tt.runs {
				return
			}

			reset := out[find(EffectRun)]
			resets := reset.Request.Body.Resets()
			s.Ran(addr, reset.Turn, &Ran{Exists: true}, tt.at, &out)

			if i := find(EffectFreeze); !resets || i < 0 || out[i].Lost || !out[i].Exists {
				t.Errorf("effects %+v, want the reset and then the cutover of the new process", out)
			}
		})
	}
}
