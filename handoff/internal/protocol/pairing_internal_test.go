package protocol

import (
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// matched returns a pair whose target is the mirror, by a pairing.
func matched(t *testing.T) *pair {
	t.Helper()

	p := newPair(t)
	p.source.enlist(&process{addr: donor, mode: Local, ver: 3, exists: true})

	v := view.View{Index: 2, Owner: pairSource, Epoch: 1, AssignedMirror: pairTarget}
	p.applied(v)

	s := view.Session{ID: 5, From: pairSource, To: pairTarget, Pair: true}
	if !p.source.Move(s) {
		t.Fatal("Move = false")
	}

	v.Session, v.LastSession = s, 5
	s.Index, v.Index = 3, 3
	p.applied(v)
	p.carry()
	p.atSource(func(out *Effects) { p.source.Flip(donor, out) })

	e := p.take(&p.sent, EffectFreeze)
	p.atSource(func(out *Effects) { p.source.Frozen(donor, e.Turn, encode(nil, e.Ver), "", p.at, out) })
	p.carry()
	p.take(&p.sent, EffectCommit)

	v.Index = 4
	v.Session = view.Session{}
	v.Epoch = 4
	v.Mirror = pairTarget
	v.MirrorSession = 5
	p.applied(v)

	return p
}

func (p *pair) bury(b *Barrier) { p.atSource(func(out *Effects) { p.source.Bury(b, out) }) }

// A process with a mirror that ended long ago is forgotten at both ends, so that one
// that is born with its name begins anew, and is mirrored from its first version on.
func TestMirrorForgetsWhatHasEnded(t *testing.T) {
	p := matched(t)

	run := func(n uint64, exists bool) {
		t.Helper()
		p.request(n, Ticket(n))

		ver := p.source.procs[donor].ver + 1
		p.ranAtSource(Ran{Exists: exists, Record: encode([]byte{byte(n)}, ver)})
		p.carry()

		if e := p.take(&p.sent, EffectReply); e.Ticket != Ticket(n) || p.target.procs[donor].ver != ver {
			t.Fatalf("request %d was answered for ticket %d; the mirror has version %d, want %d", n, e.Ticket, p.target.procs[donor].ver, ver)
		}
	}

	var barrier Barrier

	sweep := func() {
		p.source.Sweep(p.at.Now)
		p.bury(&barrier)
		p.carry()
	}

	run(1, true)
	run(2, false)
	sweep()

	if p.source.procs[donor] == nil || p.target.procs[donor] == nil {
		t.Fatal("a process was forgotten with its replies")
	}

	p.at.Now += int64(3 * time.Minute)
	barrier.Issue([]Write{{Op: WriteDelete, Process: donor}}, time.Second, p.at)
	sweep()

	if p.target.procs[donor] == nil {
		t.Fatal("the mirror forgot the end of a process that the store still has")
	}

	barrier = Barrier{}

	sweep()

	if len(p.source.procs) > 0 || len(p.target.procs) > 0 {
		t.Fatalf("the owner knows %d processes and the mirror %d, want none", len(p.source.procs), len(p.target.procs))
	}

	run(1, true)
}

// A mirror gives back the memory of a state that another one replaces, but not of one that
// came with replies: these may be a part of it.
func TestMirrorFreesWhatItReplaces(t *testing.T) {
	var freed, want []string

	p := matched(t)
	p.target.cfg.Free = func(sealed []byte) { freed = append(freed, string(sealed)) }

	for n := range uint64(4) {
		sealed := encode([]byte{byte(n)}, p.source.procs[donor].ver+1)
		sealed.Hash = segue.Digest{} // it is not told

		p.request(n+1, Ticket(n))
		p.ranAtSource(Ran{Exists: true, Record: sealed})
		p.carry()

		if !slices.Equal(freed, want) {
			t.Errorf("after %d writes these were freed: %q, want %q", n+1, freed, want)
		}

		want = append(want, string(sealed.Bytes))
	}
}

func TestMirrorDoesNotConfirmWhatItsHostCannotKeep(t *testing.T) {
	p := matched(t)
	p.atTarget(func(out *Effects) { p.target.Taken(donor, "too many unmerged pieces", out) })

	delta := encode([]byte{1}, 4)
	delta.Base = 3

	p.request(1, 1)
	p.ranAtSource(Ran{Exists: true, Record: delta})
	p.carry()

	if slices.ContainsFunc(p.sent, func(e Effect) bool { return e.Kind == EffectReply }) {
		t.Error("the owner replied although its mirror cannot keep the write")
	}
}

// The NACK of a piece can cross the FLIP of its process, which the target then has without its pieces.
func TestPairingAbortsOnALateNack(t *testing.T) {
	p := newPair(t)
	p.source.put(&process{addr: donor, mode: Local, ver: 3, exists: true})

	s := view.Session{ID: 5, From: pairSource, To: pairTarget, Index: 3, Pair: true}
	p.source.Move(s)
	p.applied(view.View{Index: 3, Owner: pairSource, Epoch: 1, AssignedMirror: pairTarget, Session: s, LastSession: 5, Divisible: true})
	p.carry()

	p.atSource(func(out *Effects) { p.source.Piece(donor, s.ID, encode(nil, 0), false, out) })
	p.carry()
	p.atSource(func(out *Effects) { p.source.Flip(donor, out) })

	e := p.take(&p.sent, EffectFreeze)
	p.atSource(func(out *Effects) { p.source.Frozen(donor, e.Turn, encode(nil, e.Ver), "", p.at, out) })
	p.atTarget(func(out *Effects) { p.target.Taken(donor, "no such field", out) })
	p.carry()

	if role := p.source.Role(); role != Aborting {
		t.Errorf("the source is %s, want %s: its learner has no usable copy", role, Aborting)
	}
}

// A standby that fails while its complete copy waits for other shards must not cost the shard its old mirror.
func TestDeferredStandbyIsNotSealed(t *testing.T) {
	for _, fails := range []bool{false, true} {
		p, out := matched(t), new(Effects)
		r, standby := p.source, view.Peer{Node: segue.NodeID{9}, Inc: 9}
		r.view.Redundant, r.view.AssignedMirror = true, standby

		s := view.Session{ID: 6, From: pairSource, To: standby, Pair: true}
		if !r.ReplaceMirror(s, out) {
			t.Fatal("ReplaceMirror = false")
		}

		r.Frame(&frame.Frame{Kind: frame.KindWelcome, Session: s.ID, Index: r.view.Index}, p.at, out)
		r.DeferProposal(s.ID)
		r.Flip(donor, out)
		r.Frozen(donor, r.procs[donor].turn, encode(nil, 3), "", p.at, out)
		r.Frame(&frame.Frame{Kind: frame.KindConfirm, Session: s.ID, Process: donor, Ver: 3}, p.at, out)
		r.Frame(&frame.Frame{
			Kind: frame.KindCompared, Session: s.ID, Comparison: &frame.Comparison{Owner: r.versions(), Copy: r.versions()},
		}, p.at, out)

		want := phaseSealed
		if fails {
			want = phaseCopying

			r.Unlinked(s.ID, ErrSilent, out)
		}

		r.ResumeProposal(s.ID, out)

		if r.replacement.phase != want || !r.mirror.inSync() {
			t.Errorf("standby fails: %t: phase %d, want %d; old mirror: %+v", fails, r.replacement.phase, want, r.mirror)
		}
	}
}

// An heir takes long to decode a large state, so its first pairing may ask for the process meanwhile.
func TestPairingWaitsForTheHeirsActivation(t *testing.T) {
	p := matched(t)
	p.request(1, 1)
	p.ranAtSource(Ran{Exists: true, Record: encode([]byte{1}, 4)})
	p.carry()

	heir, next := p.target, view.Peer{Node: segue.NodeID{3}, Inc: 3}
	v := view.View{Index: 6, Owner: pairTarget, Epoch: 6, LastSession: 5, AssignedMirror: next, Recovered: true}
	p.atTarget(func(out *Effects) { heir.Applied(v, p.at, out) })
	activation := p.take(&p.given, EffectActivate)

	v.Index, v.LastSession = 7, 7
	v.Session = view.Session{ID: 7, From: pairTarget, To: next, Pair: true}

	if !heir.Move(v.Session) {
		t.Fatal("Move = false")
	}

	p.atTarget(func(out *Effects) {
		heir.Applied(v, p.at, out)
		heir.Frame(&frame.Frame{Kind: frame.KindWelcome, Session: 7, Shard: 7, Index: 7}, p.at, out)
		heir.Flip(donor, out)
		heir.Activated(donor, activation.Turn, Activated{Exists: true}, p.at, out)
	})
	p.take(&p.given, EffectFreeze)
}
