package protocol

import (
	"slices"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// An emptyShard is an owner that has reported no process.
type emptyShard struct {
	*Replica

	t        *testing.T
	at       Moment
	requests byte
}

func newEmptyShard(t *testing.T) *emptyShard {
	t.Helper()

	self, limits := view.Peer{Node: segue.NodeID{1}, Inc: 1}, record.Limits{Mailbox: 3}.WithDefaults()
	s := &emptyShard{t: t, at: Moment{Lease: true}}
	s.Replica = NewReplica(ReplicaConfig{Self: self, Limits: func(string) *record.Limits { return &limits }, Announces: true})
	s.Applied(view.View{Index: 13, Owner: self, Epoch: 13}, s.at, new(Effects))

	return s
}

func (s *emptyShard) expect(out Effects, want ...EffectKind) Effects {
	s.t.Helper()

	if !slices.EqualFunc(out, want, func(e Effect, k EffectKind) bool { return e.Kind == k }) {
		s.t.Fatalf("effects %+v, want %v", out, want)
	}

	return out
}

// write sends a request with a deadline of 100 ns. Its ticket is its position among the requests, from 1.
func (s *emptyShard) write(key string, want ...EffectKind) (out Effects) {
	s.t.Helper()

	s.requests++
	req := &record.Request{Client: record.ClientID{record.ClientLane, s.requests}, N: 1, Base: 1, Deadline: 100}
	s.Request(segue.Address{Kind: "k", Key: key}, req, Ticket(s.requests), s.at, &out)

	return s.expect(out, want...)
}

func (s *emptyShard) conclude(announcement Effects, done bool, want ...EffectKind) (out Effects) {
	s.t.Helper()

	s.Announced(announcement[0].Turn, done)
	s.ResumeAnnounced(s.at, &out)

	return s.expect(out, want...)
}

func (s *emptyShard) reports(want int) {
	s.t.Helper()

	if got := s.Report(); got != want {
		s.t.Fatalf("Report() = %d, want %d", got, want)
	}
}

// In a shard that was reported as empty, no process is created or recreated before it has been announced. Its request
// waits, and no report of 0 can cancel the announcement meanwhile.
func TestFirstProcessIsAnnounced(t *testing.T) {
	s := newEmptyShard(t)

	failing := s.write("a", EffectAnnounce)
	s.conclude(failing, false, EffectRefuse)
	s.reports(0)

	announcement := s.write("a", EffectAnnounce)
	s.write("b")
	s.write("a")
	s.write("c", EffectRefuse) // the queue is full
	s.reports(1)

	running := s.conclude(announcement, true, EffectRun, EffectRun)
	s.reports(2)

	running = append(running, s.write("c", EffectRun)...)

	for i := 0; i < len(running); i++ { // each turn ends its process
		if e := running[i]; e.Kind == EffectRun {
			s.Ran(e.Process, e.Turn, &Ran{}, s.at, &running)
		}
	}

	s.reports(0)
	s.conclude(s.write("a", EffectAnnounce), true, EffectRun)
}

func TestAnnouncementWithoutCallersCountsNoProcess(t *testing.T) {
	s := newEmptyShard(t)

	for range 5 {
		announcement := s.write("late", EffectAnnounce)
		s.at.Now += 101
		s.write("withdrawn")
		s.Withdraw(segue.Address{Kind: "k", Key: "withdrawn"}, func(Ticket, *record.Request) bool { return true })
		s.conclude(announcement, true, EffectRefuse, EffectRefuse)
		s.reports(0)
	}
}

func TestUnannouncedWritesFollowTheShard(t *testing.T) {
	s := newEmptyShard(t)
	announcement := s.write("a", EffectAnnounce)

	var out Effects

	s.Applied(view.View{Index: 20, Owner: view.Peer{Node: segue.NodeID{2}, Inc: 2}, Epoch: 20}, s.at, &out)
	s.expect(out, EffectRedirect, EffectDrop)
	s.conclude(announcement, true)
}

// The former owner of an empty shard does not forward a request that would create its first process. The target
// may not know yet that it is the owner, and would not announce the process.
func TestFirstProcessIsNotPassedOn(t *testing.T) {
	var (
		self, target = view.Peer{Node: segue.NodeID{1}, Inc: 1}, view.Peer{Node: segue.NodeID{2}, Inc: 2}
		session      = view.Session{ID: 27, From: self, To: target, Index: 20}
		at           = Moment{Lease: true}
		limits       = record.Limits{}.WithDefaults()
		out          Effects
	)

	for _, bake := range []bool{false, true} {
		session.Bake = bake
		after := view.View{Index: 22, Owner: target, Epoch: 22, LastSession: 27}

		if bake {
			after.Mirror, after.MirrorSession = self, 27
		}

		r := NewReplica(ReplicaConfig{Self: self, Limits: func(string) *record.Limits { return &limits }, Announces: true})
		r.Applied(view.View{Index: 13, Owner: self, Epoch: 13}, at, &out)
		r.Move(session)
		r.Applied(view.View{Index: 20, Owner: self, Epoch: 13, Session: session, LastSession: 27}, at, &out)
		r.Frame(&frame.Frame{Kind: frame.KindWelcome, Session: 27, Index: 20}, at, &out)
		r.Applied(after, at, &out)

		if r.Role() != Forwarding && r.Role() != Mirroring {
			t.Fatalf("role = %s after the Commit", r.Role())
		}

		out = out[:0]
		r.Request(segue.Address{Kind: "k", Key: "a"}, &record.Request{Client: record.ClientID{record.ClientLane}, N: 1, Base: 1}, 7, at, &out)

		if len(out) != 1 || out[0].Kind != EffectRedirect {
			t.Errorf("bake %v, as %s: effects %+v, want a redirect", bake, r.Role(), out)
		}
	}
}
