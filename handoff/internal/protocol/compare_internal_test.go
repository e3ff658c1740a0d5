package protocol

import (
	"fmt"
	"slices"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/shard/disposal"
	"github.com/segue-cluster/segue/internal/shard/view"
)

func has(list []Effect, kind EffectKind) bool {
	return slices.ContainsFunc(list, func(e Effect) bool { return e.Kind == kind })
}

// mismatches counts the mismatches that the source finds.
func (p *pair) mismatches() *int {
	count := new(int)
	p.source.OnMismatch(func(string) { *count++ })

	return count
}

func (p *pair) compare() {
	p.atSource(func(out *Effects) { p.source.Compare(out) })
	p.carry()
}

func (p *pair) write(n uint64, exists bool) {
	p.t.Helper()
	p.request(n, Ticket(n))
	p.ranAtSource(Ran{Exists: exists, Record: encode([]byte{byte(n)}, p.source.procs[donor].ver+1)})
}

func TestComparisonFindsWhatAMirrorLacks(t *testing.T) {
	other := segue.Address{Kind: "donor", Key: "2"}

	for name, damage := range map[string]func(p *pair){
		"an update":  func(p *pair) { p.write(1, true); p.frames = nil },
		"an end":     func(p *pair) { p.write(1, false); p.frames = nil },
		"a process":  func(p *pair) { p.target.delist(donor) },
		"a creation": func(p *pair) { p.source.enlist(&process{addr: other, mode: Local, ver: 1, exists: true}) },
	} {
		p := matched(t)
		found := p.mismatches()

		damage(p)
		p.compare()

		if *found != 1 || !has(p.sent, EffectOutOfSync) || has(p.sent, EffectLost) {
			t.Errorf("%s: %d mismatches, effects %+v; want one, and the end of the mirror without a loss", name, *found, p.sent)
		}
	}
}

func TestComparisonIsExact(t *testing.T) {
	passivate := func(r *Replica) { r.keepPassive(r.procs[donor]); r.remove(donor) }

	for name, change := range map[string]func(p *pair){
		"writes in flight": func(p *pair) {
			p.write(1, true)
			p.atSource(func(out *Effects) { p.source.Compare(out) })
			p.write(2, true)
		},
		"ended":                 func(p *pair) { p.write(1, false) },
		"passive at the owner":  func(p *pair) { passivate(p.source) },
		"passive at the mirror": func(p *pair) { passivate(p.target) },
		"passive before":        func(p *pair) { passivate(p.target); p.target.find(donor) },
		"lost at the owner":     func(p *pair) { p.source.losePassive(p.source.procs[donor], new(Effects)) },
		"buried while passive at the mirror": func(p *pair) {
			passivate(p.target)
			p.source.setExists(p.source.procs[donor], false)
			p.bury(&Barrier{})
		},
		"buried before a bake's source has applied the commit": func(p *pair) {
			p.target.procs[donor].mode = Delegated
			p.source.setExists(p.source.procs[donor], false)
			p.bury(&Barrier{})
		},
	} {
		p := matched(t)
		found := p.mismatches()

		change(p)
		p.compare()

		if *found != 0 || !p.source.mirror.inSync() {
			t.Errorf("%s: %d mismatches; mirror: %+v", name, *found, p.source.mirror)
		}
	}
}

// The mirror must retain what its owner has lost, so the log needs the loss before the mirror ends.
func TestMirrorRetainsWhatItsOwnerLacks(t *testing.T) {
	for want, damage := range map[string]func(r *Replica){
		string(coverage.Miscounted): func(r *Replica) { r.remove(donor) },
		onlyAtMirror:                func(r *Replica) { r.procs[donor].ver-- },
	} {
		p := matched(t)
		found, retained := p.mismatches(), false

		p.target.cfg.Surrender = func(r *Replica, e disposal.Evidence) disposal.Proof {
			retained = r.Count() == 1 && !disposal.Judge(e).Valid()

			return disposal.Judge(e)
		}

		p.source.ConfirmLosses()
		damage(p.source)
		p.compare()
		p.compare()

		if loss, _ := p.source.Unrecorded(); !slices.Equal(loss.Names, []string{want}) || has(p.sent, EffectOutOfSync) {
			t.Fatalf("the owner reports %q, want %q; effects: %+v", loss.Names, want, p.sent)
		}

		v := p.source.view
		v.Unaccepted, v.Lossy = true, coverage.Unlisted([]string{want})
		p.applied(v)
		p.atSource(func(out *Effects) { p.source.Recorded(p.at, out) })
		p.compare()
		p.take(&p.sent, EffectOutOfSync)

		v.Mirror, v.MirrorSession = view.Peer{}, 0
		p.applied(v)

		if *found != 1 || !retained {
			t.Errorf("%s: %d mismatches, want 1; the mirror retained its copy: %t", want, *found, retained)
		}
	}
}

func TestMirrorReportsAnUpdateThatItDidNotStore(t *testing.T) {
	p := matched(t)
	found := p.mismatches()

	p.write(1, true)
	p.frames[0].Record.Bytes = nil
	p.carry()

	if *found != 1 || !has(p.sent, EffectOutOfSync) || has(p.sent, EffectReply) {
		t.Errorf("%d mismatches, effects %+v; want one, and the end of the mirror before the reply", *found, p.sent)
	}
}

func TestHandoffKeepsTheBetterCopy(t *testing.T) {
	for received, want := range map[uint64]EffectKind{2: EffectAbort, 3: EffectCommit, 4: EffectCommit} {
		p := newPair(t)
		found := p.mismatches()

		p.source.enlist(&process{addr: donor, mode: Local, ver: 3, exists: true})
		p.open()
		p.atSource(func(out *Effects) { p.source.Flip(donor, out) })
		p.atSource(func(out *Effects) { p.source.Frozen(donor, p.source.procs[donor].turn, encode(nil, 3), "", p.at, out) })

		p.frames[0].Ver = received
		p.carry()
		p.atTarget(func(out *Effects) {
			p.target.Activated(donor, p.target.procs[donor].turn, Activated{Exists: true}, p.at, out)
		})
		p.carry()

		if !has(p.sent, want) || has(p.sent, EffectAbort) == has(p.sent, EffectCommit) || (*found == 0) != (received == 3) {
			t.Errorf("version %d arrived: %d mismatches, effects %+v; want effect %d", received, *found, p.sent, want)
		}
	}
}

// An owner that speaks an older protocol commits a pairing without a comparison.
func TestMirrorStatesWhatItNeverReceived(t *testing.T) {
	p := matched(t)
	p.atTarget(func(out *Effects) {
		p.target.Frame(&frame.Frame{Kind: frame.KindRoster, Session: 5, Names: []string{"donor/1", "donor/2"}}, p.at, out)
		p.target.Applied(view.View{Index: 5, Owner: pairTarget, Epoch: 5, LastSession: 5, Recovered: true}, p.at, out)
	})

	if lost := p.take(&p.given, EffectLost).Names; !slices.Equal(lost, []string{"donor/2"}) {
		t.Errorf("the new owner reports %q as lost, want donor/2", lost)
	}
}

// BenchmarkVersions is the cost of one comparison at one end, for a node with 200,000 processes in 256 shards.
func BenchmarkVersions(b *testing.B) {
	var shards [256]*Replica
	for i := range shards {
		shards[i] = NewReplica(ReplicaConfig{})
	}

	for i := range 200_000 {
		shards[i%len(shards)].put(&process{addr: segue.Address{Kind: "donor", Key: fmt.Sprint("key-", i)}, ver: 1})
	}

	for b.Loop() {
		for _, r := range shards {
			r.versions()
		}
	}
}
