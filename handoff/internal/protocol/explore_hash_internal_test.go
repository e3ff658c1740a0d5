package protocol

import (
	"bytes"
	"hash/maphash"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// key is a 128-bit hash of a state.
type key [2]uint64

type hasher struct{ seeds [2]maphash.Seed }

func newHasher() hasher { return hasher{[2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}} }

// key hashes the canonical form of w: numbers that only name things are left
// out, and of two states that differ in the names of the clients one is taken.
func (h hasher) key(w *world, buf *[2][]byte) key {
	buf[0] = w.encode(buf[0][:0], [2]int{0, 1})
	b := buf[0]

	if w.plan.requests[0] == w.plan.requests[1] && !w.plan.reads {
		buf[1] = w.encode(buf[1][:0], [2]int{1, 0})
		if bytes.Compare(buf[1], b) < 0 {
			b = buf[1]
		}
	}

	return key{maphash.Bytes(h.seeds[0], b), maphash.Bytes(h.seeds[1], b)}
}

// encoder writes a state under a naming of the clients.
type encoder struct {
	b    []byte
	w    *world
	name [2]int
}

func (w *world) encode(b []byte, name [2]int) []byte {
	e := &encoder{b: b, w: w, name: name}
	lo := len(w.tables) - 1

	for x := range 2 {
		if !w.dead[x] {
			lo = min(lo, w.at[x])
		}
	}

	e.flags(w.gone, w.undone, w.fixed, w.compared)
	e.num(int(w.duty), w.faults, w.panics, w.yields, w.suspended, len(w.tables)-lo)

	for _, t := range w.tables[lo:] {
		e.table(t)
	}

	for x := range 2 {
		e.flags(w.dead[x], w.cut[x], w.expired[x])
		if !w.dead[x] {
			e.num(w.at[x] - lo)
			e.num(w.yielded[x][:]...)
		}

		for _, r := range w.replicas(x) {
			e.replica(x, r)
		}

		e.num(253)
	}

	for i := range w.stream {
		l := &w.stream[i]
		e.flags(l.up, l.broken, l.saw[0], l.saw[1])

		for x := range 2 {
			e.num(len(l.to[x]))

			for j := range l.to[x] {
				e.frame(&l.to[x][j])
			}
		}
	}

	e.num(len(w.proposals))

	for _, c := range w.proposals {
		e.num(int(c.Type()), int(proposalSession(c)))

		if o, ok := c.(ownership.Open); ok {
			e.flags(o.Shards[0].Epoch == w.top().At(o.Shards[0].Shard).Epoch)
			e.num(int(o.Shards[0].Shard))
		}

		if q, ok := c.(ownership.Quarantine); ok {
			e.b = append(e.b, q.Process...)
		}
	}

	e.clients()
	if w.plan.storage != ownership.StorageNone {
		e.stores()
	}

	return e.b
}

func (e *encoder) num(list ...int) {
	for _, v := range list {
		e.b = append(e.b, byte(v))
	}
}

func (e *encoder) flags(list ...bool) {
	v := byte(0)

	for _, f := range list {
		v <<= 1
		if f {
			v |= 1
		}
	}

	e.b = append(e.b, v)
}

func (e *encoder) table(t *ownership.Table) {
	for id, s := range t.All() {
		e.num(int(id), int(s.Owner[0]), int(s.Assigned[0]), int(s.LastSession), int(s.LastOutcome), int(s.Session.ID))
		e.flags(s.Lost > 0, s.Hold.Reason != "", s.Mirror.Session != 0, s.Session.Pair)
	}

	e.num(len(t.Quarantined))

	for x := range 2 {
		e.flags(t.Live(nodeID(x), peer(x).Inc), t.Serves(nodeID(x), peer(x).Inc), t.Members[nodeID(x)].Resumed == t.Index)
	}
}

// id is a byte of a history under the naming.
func (e *encoder) id(b byte) byte {
	c := int(b-'a') / 8

	return b + byte(8*(e.name[c]-c))
}

func (e *encoder) history(h []byte) {
	e.num(len(h))

	for _, b := range h {
		e.b = append(e.b, e.id(b))
	}
}

func (e *encoder) replica(x int, r *Replica) {
	w := e.w

	if w.dead[x] { // only what it was when it died matters
		for i := range w.plan.processes {
			p := r.peek(worldKinds[i])
			e.flags(p != nil, p != nil && (p.mode == Delegated || p.paired) && p.active, p != nil && p.mode == None)
		}

		return
	}

	e.session(r)
	e.flags(r.closed, r.losses.unlisted, r.compared.differs, r.compared.avoidsBlocks)

	for i := range w.plan.processes {
		addr := worldKinds[i]
		e.flags(receives(r) && r.target.roster[addr.String()], !r.fits(&process{addr: addr}), r.quarantined[addr])

		if w.plan.large {
			e.chunks(x, r, addr)
		}

		if w.plan.patches {
			e.bases(x, addr)
		}

		if p := r.procs[addr]; p != nil {
			e.process(x, p)
			e.flags(r.role == Flipping && p.mode == Local && r.pausedAfterHang(p))
		} else {
			e.num(255)
		}

		if s, ok := w.state[x][addr]; ok {
			e.history(s)
		} else {
			e.num(254)
		}
	}

	if w.plan.blocks > 0 {
		e.blocks(x, r)
	}

	// Work that belongs to a turn that is gone is void.
	for i := range w.work[x] {
		k := &w.work[x][i]
		if p := r.procs[k.Process]; p != nil && p.turn == k.Turn {
			e.num(int(k.Kind), int(k.Process.Key[0]))
			e.sealed(k.Record)
		}
	}

	e.num(253)
}

func receives(r *Replica) bool { return r.role.target() || r.pairedMirror() }

// session writes the fields of a session that matter in the replica's role.
func (e *encoder) session(r *Replica) {
	e.num(int(r.role), int(r.session.ID), len(r.procs))
	e.flags(r.linked, r.session.Pair, r.role == Opening && r.source.hello, (r.role.target() || r.role == Mirroring) && r.target.upToDate)

	if r.role == Flipping || r.role == Committing {
		e.num(r.source.local, r.source.pending, r.source.comparing)
		e.flags(r.source.awaitsEcho)
	}

	if receives(r) {
		e.flags(r.target.rostered, r.target.whole, r.target.claimed)
	}

	if f := r.logged(); f.link != 0 {
		e.flags(f.synced, f.lost)
	}
}

func (e *encoder) process(x int, p *process) {
	e.num(int(p.mode), int(p.ver), int(p.work))

	if e.w.rep[x].followed(p) {
		e.num(int(p.confirmed))
	}

	e.flags(p.paired, p.merged)
	e.flags(p.wantCutover, p.active, p.exists, p.lost, p.listed, p.nacked, p.broken != "", p.flip != segue.Digest{})
	e.entries(p.table.Entries())
	e.sealed(p.newest())

	if p.running != nil {
		e.call(x, p.running)
	}

	for _, list := range [2][]*call{p.queue, p.sent} {
		e.num(len(list))

		for _, c := range list {
			e.call(x, c)
		}
	}

	e.num(len(p.held()))

	for _, u := range p.held() {
		e.call(x, u.call)
		e.num(int(u.ver), len(u.refusal))
		e.history(u.reply.Body.Bytes)
	}
}

func (e *encoder) entries(list []record.Entry) {
	sorted := slices.Clone(list)
	slices.SortFunc(sorted, func(a, b record.Entry) int { return e.lane(a.Client) - e.lane(b.Client) })
	e.num(len(sorted))

	for i := range sorted {
		e.num(e.lane(sorted[i].Client), int(sorted[i].N), int(sorted[i].Ver))
		e.history(sorted[i].Reply.Body.Bytes)
	}
}

func (e *encoder) lane(c record.ClientID) int {
	if c == (record.ClientID{}) {
		return 9
	}

	return e.name[c[1]-1]
}

func (e *encoder) sealed(s record.Sealed) {
	if s.Bytes == nil {
		e.num(252)

		return
	}

	if s.IsPatch() { // its plans have no symmetry of clients
		e.num(250, int(s.Ver), len(s.Bytes))
		e.b = append(e.b, s.Bytes...)

		return
	}

	if unborn(s) {
		e.num(249)
	}

	e.num(int(s.Ver))
	if s.Bytes[0] == '+' {
		e.num(251, int(s.Bytes[1]))
		e.history(s.Bytes[2:])

		return
	}

	e.history(decode(s))
}

func (e *encoder) call(x int, c *call) {
	e.req(&c.req)
	e.num(len(c.waiters), len(c.timer), int(c.yield))

	for _, a := range c.waiters {
		e.num(int(a.session))

		if a.ticket != 0 {
			e.num(1)
		} else {
			e.number(1-x, c.addr, a.number)
		}
	}
}

// number names a forwarded request by its place at the source.
func (e *encoder) number(source int, addr segue.Address, n uint64) {
	place := 250

	for k, r := range e.w.replicas(source) {
		if p := r.procs[addr]; p != nil && !e.w.dead[source] {
			if i := slices.IndexFunc(p.sent, func(c *call) bool { return c.number == n }); i >= 0 {
				place = i + 16*k
			}
		}
	}

	e.num(place)
}

func (e *encoder) req(r *record.Request) {
	e.num(e.lane(r.Client), int(r.N))
}

func (e *encoder) frame(f *frame.Frame) {
	e.num(int(f.Kind), int(f.Shard), int(f.Session), len(f.Names), int(f.Ver), len(f.Refusal))

	for _, p := range f.Passive {
		e.num(slices.Index(worldKinds, p.Process), int(p.Ver))
		e.flags(p.Remembers)
	}

	if f.Block != nil {
		e.block(f.Block, f.Record.Bytes)
	}

	if c := f.Comparison; c != nil {
		e.num(int(c.Owner.Total), int(c.Owner.Hash%251), int(c.Copy.Total), int(c.Copy.Hash%251))
	}

	if f.Process.Kind == "" {
		return
	}

	e.num(int(f.Process.Key[0]))
	e.req(&f.Request)
	e.history(f.Reply.Body.Bytes)
	e.sealed(f.Record)
	e.entries(f.Table.Entries())

	switch f.Kind {
	case frame.KindForward, frame.KindResult, frame.KindFinal:
		e.number(e.w.from[f.Session-1], f.Process, f.Call)
	case frame.KindHello, frame.KindWelcome, frame.KindRoster, frame.KindFlip, frame.KindActive, frame.KindNack, frame.KindDeath, frame.KindBirth, frame.KindClose,
		frame.KindMirror, frame.KindConfirm, frame.KindSwapBack, frame.KindPiece, frame.KindCredit, frame.KindBlock, frame.KindChecked, frame.KindTake, frame.KindTaken,
		frame.KindCompare, frame.KindCompared:
	}
}

func (e *encoder) clients() {
	w := e.w

	for p := range w.plan.processes {
		e.flags(w.lost[p])
		e.history([]byte(w.acked[p]))

		for _, c := range [2]int{e.name[0], e.name[1]} {
			e.num(w.next[p][c])

			for n := 1; n <= w.plan.requests[c]; n++ {
				for x := range 2 {
					before, out := w.waiting[x][ticket(x, p, c, n)]
					e.flags(out)

					if out && w.isRead(c, n) {
						e.num(before)
					}
				}
			}
		}
	}
}
