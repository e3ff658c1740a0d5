package protocol

import (
	"testing"

	"github.com/segue-cluster/segue/internal/shard/view"
)

// A process may come home while a session is being opened for it, which raft then
// refuses: the session is over, and the process goes on.
func TestHomeWhileOpening(t *testing.T) {
	p := newPair(t)
	p.request(1, 1)
	p.ranAtSource(Ran{Exists: true})

	if !p.source.Move(view.Session{ID: 5, From: pairSource, To: pairTarget}) {
		t.Fatal("Move = false")
	}

	home := NewReplica(ReplicaConfig{Shard: 1, Self: pairSource, Limits: p.source.cfg.Limits})
	p.atSource(func(out *Effects) { home.Applied(view.View{Index: 1, Owner: pairSource, Epoch: 2}, p.at, out) })

	var donorHere *process

	p.atSource(func(out *Effects) { donorHere = p.source.Dissolve(donor, out) })

	if e := p.take(&p.sent, EffectEnded); e.Session != 5 || p.source.Role() != Idle {
		t.Errorf("session %d has ended and the replica is %s, want session 5 and idle", e.Session, p.source.Role())
	}

	p.atSource(func(out *Effects) { home.Rejoin(donor, donorHere, p.at, out) })

	if home.Count() != 1 || p.source.Count() != 0 {
		t.Errorf("the shard has %d processes, the former replica %d, want 1 and 0", home.Count(), p.source.Count())
	}
}
