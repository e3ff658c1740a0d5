package protocol

import (
	"strings"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// A target whose source died before it could read what it was sent refuses the
// process, and keeps its record when it stops.
func TestUnreadableRecordsAreKept(t *testing.T) {
	t.Parallel()

	p := newPair(t)
	p.request(1, 1)
	p.ranAtSource(Ran{Exists: true})
	p.open()
	p.atSource(func(out *Effects) { p.source.Flip(donor, out) })

	e := p.take(&p.sent, EffectFreeze)
	p.atSource(func(out *Effects) { p.source.Frozen(donor, e.Turn, encode(nil, e.Ver), "", p.at, out) })
	p.carry()

	recovered := view.View{Index: 3, Owner: pairTarget, Epoch: 2, LastSession: 5, Recovered: true, Known: 1}
	p.atTarget(func(out *Effects) { p.target.Applied(recovered, p.at, out) })

	e = p.take(&p.given, EffectActivate)
	p.atTarget(func(out *Effects) {
		p.target.Activated(donor, e.Turn, Activated{Exists: true, Failed: "no such field"}, p.at, out)
	})

	late := record.Request{Client: record.ClientID{record.ClientLane, 1}, N: 2, Base: 2}
	p.atTarget(func(out *Effects) { p.target.Request(donor, &late, 2, p.at, out) })

	if e := p.take(&p.given, EffectRefuse); e.Refusal != segue.ErrPoisoned.Code() || !strings.Contains(e.Detail, "no such field") {
		t.Errorf("refused with %s %q, want %s and the reason", e.Refusal, e.Detail, segue.ErrPoisoned.Code())
	}

	kept := 0

	p.target.Keep(p.at, func(e *Effect) {
		kept++
		if e.Process != donor || !e.Exists || e.Lost {
			t.Errorf("kept: %s, exists %t, lost %t, want %s as it is", e.Process, e.Exists, e.Lost, donor)
		}
	})

	if kept != 1 {
		t.Errorf("%d processes are kept, want 1", kept)
	}
}
