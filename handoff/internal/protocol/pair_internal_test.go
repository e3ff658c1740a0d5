package protocol

import (
	"slices"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// pair is a source and a target with an open session of a shard, without
// streams and without a host: a test carries frames and reports work itself.
type pair struct {
	t      *testing.T
	source *Replica
	target *Replica
	at     Moment
	sent   []Effect      // by the source, apart from frames
	given  []Effect      // by the target, apart from frames
	frames []frame.Frame // on their way to the target
	back   []frame.Frame // on their way to the source
}

var (
	pairSource = view.Peer{Node: segue.NodeID{1}, Inc: 1}
	pairTarget = view.Peer{Node: segue.NodeID{2}, Inc: 2}
	donor      = segue.Address{Kind: "donor", Key: "1"}
)

// newPair returns a pair whose source owns the shard.
func newPair(t *testing.T) *pair {
	t.Helper()

	limits := record.Limits{}.WithDefaults()
	p := &pair{t: t, at: Moment{Now: 1, Lease: true}}

	for _, x := range []struct {
		r    **Replica
		self view.Peer
	}{{&p.source, pairSource}, {&p.target, pairTarget}} {
		*x.r = NewReplica(ReplicaConfig{Shard: 7, Self: x.self, Limits: func(string) *record.Limits { return &limits }})
	}

	p.applied(view.View{Index: 1, Owner: pairSource, Epoch: 1, Assigned: pairTarget})

	return p
}

// open opens session 5 and brings the source to Flipping.
func (p *pair) open() {
	p.t.Helper()

	s := view.Session{ID: 5, From: pairSource, To: pairTarget}
	if !p.source.Move(s) {
		p.t.Fatal("Move = false")
	}

	s.Index = 2
	p.applied(view.View{Index: 2, Owner: pairSource, Epoch: 1, Assigned: pairTarget, Session: s, LastSession: 5})
	p.carry()

	if p.source.Role() != Flipping && p.source.Role() != Committing {
		p.t.Fatalf("the source is %s after WELCOME", p.source.Role())
	}
}

// applied lets both follow the log.
func (p *pair) applied(v view.View) {
	p.atSource(func(out *Effects) { p.source.Applied(v, p.at, out) })
	p.atTarget(func(out *Effects) { p.target.Applied(v, p.at, out) })
}

func (p *pair) atSource(f func(out *Effects)) {
	var out Effects

	f(&out)

	for _, e := range out {
		if e.Kind == EffectSend {
			p.frames = append(p.frames, *e.Frame)
		} else {
			p.sent = append(p.sent, e)
		}
	}
}

func (p *pair) atTarget(f func(out *Effects)) {
	var out Effects

	f(&out)

	for _, e := range out {
		if e.Kind == EffectSend {
			p.back = append(p.back, *e.Frame)
		} else {
			p.given = append(p.given, e)
		}
	}
}

// carry delivers every frame.
func (p *pair) carry() {
	for len(p.frames)+len(p.back) > 0 {
		for _, f := range p.frames {
			p.frames = p.frames[1:]
			f.Table = cloneTable(f.Table) // as an encoding would
			p.atTarget(func(out *Effects) { p.target.Frame(&f, p.at, out) })
		}

		for _, f := range p.back {
			p.back = p.back[1:]
			p.atSource(func(out *Effects) { p.source.Frame(&f, p.at, out) })
		}
	}
}

// request brings a request to the source.
func (p *pair) request(n uint64, ticket Ticket) {
	r := record.Request{Client: record.ClientID{record.ClientLane, 1}, N: n, Base: n}
	p.atSource(func(out *Effects) { p.source.Request(donor, &r, ticket, p.at, out) })
}

// take removes the oldest effect of a kind.
func (p *pair) take(list *[]Effect, kind EffectKind) Effect {
	p.t.Helper()

	i := slices.IndexFunc(*list, func(e Effect) bool { return e.Kind == kind })
	if i < 0 {
		p.t.Fatalf("there is no effect %d among %d", kind, len(*list))
	}

	e := (*list)[i]
	*list = slices.Delete(*list, i, i+1)

	return e
}

// flip flips the process; the target activates it.
func (p *pair) flip() {
	p.t.Helper()
	p.atSource(func(out *Effects) { p.source.Flip(donor, out) })

	e := p.take(&p.sent, EffectFreeze)
	sealed := encode(nil, e.Ver)
	p.atSource(func(out *Effects) { p.source.Frozen(donor, e.Turn, sealed, "", p.at, out) })
	p.carry()

	e = p.take(&p.given, EffectActivate)
	p.atTarget(func(out *Effects) {
		p.target.Activated(donor, e.Turn, Activated{Exists: true}, p.at, out)
	})
	p.carry()
}

// ranAtSource ends the turn that the source's host was given.
func (p *pair) ranAtSource(res Ran) {
	p.t.Helper()

	e := p.take(&p.sent, EffectRun)
	p.atSource(func(out *Effects) { p.source.Ran(donor, e.Turn, &res, p.at, out) })
}

func (p *pair) ranAtTarget(res Ran) {
	p.t.Helper()

	e := p.take(&p.given, EffectRun)
	p.atTarget(func(out *Effects) { p.target.Ran(donor, e.Turn, &res, p.at, out) })
}
