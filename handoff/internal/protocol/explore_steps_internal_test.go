package protocol

import (
	"cmp"
	"crypto/sha256"
	"maps"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// do carries out the effects of a replica, as the host and the drivers would.
func (w *world) do(x int, shard segue.ShardID, effects Effects) {
	if !w.plan.compares {
		skipComparison(w.shard(x, shard), &effects)
	}

	w.plan.mutate.apply(w.shard(x, shard), &effects)

	if w.plan.storage != ownership.StorageNone {
		effects = w.persist(x, shard, effects)
	}

	w.carryOut(x, shard, effects)
}

func (w *world) carryOut(x int, shard segue.ShardID, effects Effects) {
	for _, e := range effects {
		w.checkMirrorOutlivesPanics(x, &e)

		switch e.Kind {
		case EffectRun, EffectFreeze, EffectActivate, EffectPack, EffectCheck:
			w.work[x] = append(w.work[x], e)
		case EffectRestore:
			if e.Record.Bytes != nil {
				w.state[x][e.Process] = decode(e.Record)
			}
		case EffectDrop:
			gone := func(addr segue.Address, _ []byte) bool {
				return addr == e.Process || (e.Process == (segue.Address{}) && !slices.Contains(e.Names, addr.String()))
			}

			maps.DeleteFunc(w.state[x], gone)
			maps.DeleteFunc(w.chunks[x].arrived, gone)
		case EffectPiece:
			w.chunks[x].arrived[e.Process] = decode(e.Record)
		case EffectMerge:
			w.state[x][e.Process] = w.over(x, e.Record, w.state[x][e.Process])
		case EffectSend:
			if e.Frame.Kind == frame.KindNack && w.shard(x, shard).view.Unread {
				w.fail("P2: %s rejects a process that it is to park", nodeName(x))
			}

			l := &w.stream[e.Session-1]
			if e.Frame.Kind == frame.KindHello && !l.broken {
				l.up = !w.dead[1-x]
			}

			if l.up && !w.dead[1-x] {
				l.to[1-x] = append(l.to[1-x], *e.Frame)
			}
		case EffectReply:
			w.released(e)
		case EffectRefuse, EffectRedirect:
			delete(w.waiting[x], e.Ticket)
		case EffectAbort:
			w.propose(ownership.Abort{Session: e.Session, Shards: []segue.ShardID{shard}})
		case EffectCommit:
			w.propose(ownership.Commit{Session: e.Session, Shards: []ownership.Tally{{Shard: shard}}})
		case EffectQuarantine:
			w.propose(ownership.Quarantine{Session: e.Session, Shard: shard, Process: e.Process.String(), Reason: "no"})
		case EffectLost:
			w.reported(e.Names, w.in(w.tables[max(w.at[x]-1, 0)], shard))
		case EffectFlipping, EffectEnded, EffectStill, EffectLater, EffectPieces, EffectAnnounce:
		case EffectOutOfSync: // proposed as long as it is needed, see mirrorActions
		}
	}

	if w.plan.atomic {
		w.finishAll(x)
	}
}

// finishAll ends the host's work at x, except for the turns that may panic or yield.
func (w *world) finishAll(x int) {
	for {
		i := slices.IndexFunc(w.work[x], func(e Effect) bool { return !w.mayPanic(&e) && !w.mayYield(&e) })
		if i < 0 {
			return
		}

		w.finish(x, i, w.outcome(x, i))
	}
}

// outcome says why a piece of the host's work at x fails without any fault, or "".
func (w *world) outcome(x, i int) string {
	if e := w.work[x][i]; w.plan.misfit && !w.fixed && x == nodeB && e.Kind == EffectActivate && e.Process == worldKinds[0] {
		return "no"
	}

	return ""
}

func (w *world) propose(c ownership.Command) {
	for _, p := range w.proposals {
		if sameProposal(p, c) {
			return
		}
	}

	w.proposals = append(w.proposals, c)
	slices.SortFunc(w.proposals, func(a, b ownership.Command) int { return int(a.Type()) - int(b.Type()) })
}

func sameProposal(a, b ownership.Command) bool {
	p, _ := a.(ownership.Quarantine)
	q, _ := b.(ownership.Quarantine)

	return a.Type() == b.Type() && proposalSession(a) == proposalSession(b) && p.Process == q.Process
}

func proposalSession(c ownership.Command) segue.SessionID {
	switch c := c.(type) {
	case ownership.Open:
		return c.Session
	case ownership.Commit:
		return c.Session
	case ownership.Abort:
		return c.Session
	case ownership.Quarantine:
		return c.Session
	case ownership.OutOfSync:
		return c.Session
	}

	return 0
}

// finish ends the i-th piece of the host's work at x.
func (w *world) finish(x, i int, failed string) {
	w.change(x)
	e := w.work[x][i]
	w.work[x] = slices.Delete(w.work[x], i, i+1)

	if e.Kind == EffectPack || e.Kind == EffectCheck {
		w.finishBlock(x, &e, failed != "")

		return
	}

	r := w.of(x, e.Process)

	p := r.procs[e.Process]
	if p == nil || p.turn != e.Turn {
		return // the process is gone, or another one of its name: the host's work is void
	}

	var out Effects

	switch e.Kind {
	case EffectRun:
		if failed == panics {
			r.Ran(e.Process, e.Turn, &Ran{Refusal: segue.ErrPoisoned.Code()}, w.moment(x), &out)

			break
		}

		state, exists := w.state[x][e.Process]
		res := Ran{Exists: true, Failed: failed}

		if w.plan.parks && x == nodeB {
			w.fail("P1: a process runs at B, which cannot read it")
		}

		if e.Request.N != 0 {
			id := e.Request.Body.Bytes[0]
			if strings.IndexByte(string(state), id) >= 0 {
				w.fail("I4: %c is executed twice in one history at %s", id, nodeName(x))
			}

			if n := e.Request.N; n > 1 && strings.IndexByte(string(state), id-1) < 0 {
				w.fail("I4: %c is executed at %s before the one before it", id, nodeName(x))
			}

			state = append(slices.Clone(state), id)
			exists = true
			w.state[x][e.Process] = state
		}

		res.Exists = exists
		res.Reply.Body.Bytes = state

		if failed == "" {
			res.Record = encode(state, e.Ver+1)
		}

		if w.plan.large && failed == "" && e.Ver > 0 && e.Request.N != 0 {
			res.Record = change(state, len(state)-1, e.Ver+1, e.Ver)
		}

		w.patch(x, &e, &res)
		r.Ran(e.Process, e.Turn, &res, w.moment(x), &out)
	case EffectFreeze:
		r.Frozen(e.Process, e.Turn, w.freeze(x, &e), failed, w.moment(x), &out)
	case EffectActivate:
		if e.Record.Bytes != nil { // a record that cannot be read is kept: another release may read it
			failed = cmp.Or(failed, w.assemble(x, &e))
		}

		if unborn(e.Record) {
			delete(w.state[x], e.Process)
		}

		r.Activated(e.Process, e.Turn, Activated{Exists: !unborn(e.Record), Failed: failed, Unread: w.unread(e.Record)}, w.moment(x), &out)
	case EffectRestore, EffectDrop, EffectSend, EffectReply, EffectRefuse, EffectRedirect,
		EffectAbort, EffectCommit, EffectFlipping, EffectLost, EffectEnded, EffectQuarantine, EffectStill, EffectLater, EffectOutOfSync,
		EffectPieces, EffectPiece, EffectMerge, EffectAnnounce, EffectPack, EffectCheck:
		panic("not work")
	}

	w.do(x, r.cfg.Shard, out)
}

func encode(state []byte, ver uint64) record.Sealed {
	b := append([]byte{'#'}, state...)

	return record.Sealed{Ver: ver, Bytes: b, Hash: sha256.Sum256(b)}
}

// decode also reads the real record in which a member of a block is stored.
func decode(s record.Sealed) []byte {
	if isMap := s.Bytes[0]&0xf0 == 0x80; !isMap {
		return s.Bytes[1:]
	}

	r, err := record.Decode(s.Bytes)
	if err != nil {
		panic(err)
	}

	return r.State
}

// released checks a reply that a client sees.
func (w *world) released(e Effect) {
	x, p, c, n := e.Ticket.split()
	before := w.waiting[x][e.Ticket]
	delete(w.waiting[x], e.Ticket)

	if q := w.proc(x, p); w.expired[x] && q != nil && q.mode == Local && !w.stores.releasing {
		w.fail("I3: %s answers as owner without a lease", nodeName(x))
	}

	if w.gone || w.lost[p] {
		return
	}

	history := string(e.Reply.Body.Bytes)
	if !strings.HasPrefix(history, w.acked[p]) && !strings.HasPrefix(w.acked[p], history) {
		w.fail("I1: a client saw %q, another one %q", history, w.acked[p])
	}

	if w.isRead(c, n) && len(history) < before {
		w.fail("I5: a read shows %q, but %d requests were acknowledged when it arrived", history, before)
	}

	if len(history) > len(w.acked[p]) {
		w.acked[p] = history
	}

	if w.next[p][c] == n {
		w.next[p][c]++
	}
}

// reported notes losses that the new owner reported: all, if it has no names.
func (w *world) reported(names []string, all []int) {
	for i := range w.plan.processes {
		if (names == nil && slices.Contains(all, i)) || slices.Contains(names, worldKinds[i].String()) {
			w.lost[i] = true
		}
	}
}

// commit appends an entry to the log, if its guards hold.
func (w *world) commit(c ownership.Command) (done bool) {
	before := w.top()
	t := before.Clone()
	res := t.Apply(t.Index+1, c)

	if res.Err() != nil || (len(res.Changes) == 0 && len(res.Members) == 0) {
		return res.Err() == nil
	}

	for id, s := range before.All() {
		n := t.At(id)
		if s.Session.ID == 0 || n.Session.ID != 0 {
			continue
		}

		how := &w.closed[s.Session.ID-1]
		if *how != ownership.OutcomeNone {
			w.fail("I6: session %d ended as %s and as %s", s.Session.ID, *how, n.LastOutcome)
		}

		*how = n.LastOutcome
	}

	for id, s := range before.All() {
		if t.At(id).Owner != s.Owner {
			w.duty &^= 1 << id
		}
	}

	w.tables = append(w.tables, t)

	return true
}

// apply lets a node apply the next entry of the log.
func (w *world) apply(x int) {
	before := w.tables[w.at[x]]
	w.at[x]++
	after := w.tables[w.at[x]]

	if !after.Live(nodeID(x), peer(x).Inc) {
		w.die(x)

		return
	}

	w.change(x)

	for i := range after.Quarantined { // as appliedApart of the driver does
		w.applyApart(x, before, after, i)
	}

	if before.Shards[0] != after.Shards[0] {
		w.applyTo(x, before, after, 0)
	}

	for i, q := range after.Quarantined {
		if id := segue.ShardID(i + 1); q.Process == "" && before.Quarantined[i].Process != "" {
			addr, _ := segue.ParseAddress(before.Quarantined[i].Process)

			w.applyTo(x, before, after, id)

			var p *process

			w.on(x, w.shard(x, id), func(r *Replica, _ Moment, out *Effects) { p = r.Dissolve(addr, out) })
			w.on(x, w.rep[x], func(r *Replica, at Moment, out *Effects) { r.Rejoin(addr, p, at, out) })
		}
	}

	for id, n := range after.All() {
		if s := before.At(id); s != nil && n.Owner == nodeID(x) && s.Owner != n.Owner && n.LastOutcome == ownership.OutcomeRecovered && !w.rep[x].shared() {
			w.checkRecovered(x, id)
		}
	}
}

func (w *world) applyApart(x int, before, after *ownership.Table, i int) {
	q, id := after.Quarantined[i], segue.ShardID(i+1)
	if q.Process == "" {
		return
	}

	if i == len(w.apart[x]) {
		addr, _ := segue.ParseAddress(q.Process)
		other := NewReplica(ReplicaConfig{Shard: id, Apart: true, Self: peer(x), Limits: func(string) *record.Limits { return &worldLimits }})
		other.switches, other.cfg.Storage = newSwitches(w.plan.off), w.plan.store(x)
		w.apart[x] = append(w.apart[x], other)

		w.on(x, w.rep[x], func(r *Replica, _ Moment, out *Effects) { r.Isolate(addr, other, out) })
	}

	w.applyTo(x, before, after, id)
}

// applyTo lets the replica of a shard follow an entry.
func (w *world) applyTo(x int, before, after *ownership.Table, id segue.ShardID) {
	n, gets := after.At(id), false
	if s := before.At(id); s != nil {
		gets = n.Owner == nodeID(x) && s.Owner != n.Owner
	}

	switch list := w.in(before, id); {
	case !gets, w.rep[x].shared() && (before.At(id).Session.ID == 0 || !w.top().Live(nodeID(x), peer(x).Inc)): // the store has what is missing
	case n.LastOutcome == ownership.OutcomeCommitted && before.At(id).Session.ID != 0:
		w.checkCommit(x, id, list)
	case n.LastOutcome == ownership.OutcomeRecovered && before.At(id).Mirror.Session == 0:
		w.checkRecover(x, id, list)
	case n.LastOutcome != ownership.OutcomeReassigned:
		w.checkMirror(x, id, list)
	}

	w.on(x, w.shard(x, id), func(r *Replica, at Moment, out *Effects) { r.Applied(w.view(x, id), at, out) })
}

// in lists the processes of a shard.
func (w *world) in(t *ownership.Table, id segue.ShardID) []int {
	var list []int

	for i := range w.plan.processes {
		home := segue.ShardID(0)

		for k, q := range t.Quarantined {
			if q.Process == worldKinds[i].String() {
				home = segue.ShardID(k + 1)
			}
		}

		if home == id && !w.lost[i] && !w.unknown(i) {
			list = append(list, i)
		}
	}

	return list
}

// unknown reports whether no client knows that a process was born.
func (w *world) unknown(i int) bool { return w.plan.born && w.acked[i] == "" }

// checkCommit is I7.
func (w *world) checkCommit(x int, id segue.ShardID, list []int) {
	r, o := w.shard(x, id), w.shard(1-x, id)

	for _, i := range list {
		if w.plan.born && r.peek(worldKinds[i]) == nil && w.top().At(id).Owner != nodeID(x) {
			continue // a later owner may have created it before x applied this entry
		}

		if p := r.peek(worldKinds[i]); p == nil || p.mode != Exec || p.work == workActivate {
			w.fail("I7: Commit is applied at the target without process %d", i)
		}

		if p := o.procs[worldKinds[i]]; !w.dead[1-x] && o.role.source() && p != nil && p.mode == Local {
			w.fail("I7: Commit is applied while the source still owns process %d", i)
		}
	}
}

// checkMirror is I11 of a mirror: it loses nothing.
func (w *world) checkMirror(x int, id segue.ShardID, list []int) {
	for _, i := range list {
		if w.shard(x, id).peek(worldKinds[i]) == nil {
			w.fail("I11: process %d is lost although it had a mirror", i)
		}
	}
}

// checkRecover is I11: what Recover may lose.
func (w *world) checkRecover(x int, id segue.ShardID, list []int) {
	for _, i := range list {
		if w.shard(x, id).peek(worldKinds[i]) != nil {
			continue
		}

		// The source is dead; what it was when it died is what it is here.
		q := w.proc(1-x, i)
		if q != nil && q.disk&passive != 0 { // the new owner loads it, which D1 checks
			continue
		}

		if q == nil || ((q.mode == Delegated || q.paired) && q.active) || q.mode == None {
			w.fail("I11: process %d is lost although it was active at the target", i)
		}
	}
}

// checkRecovered: what a node finds when it hears that a shard was recovered to it is
// what was reported, unless the leader has fenced it too since then.
func (w *world) checkRecovered(x int, id segue.ShardID) {
	live := w.top().Live(nodeID(x), peer(x).Inc)

	for i := range w.plan.processes {
		p := w.shard(x, id).peek(worldKinds[i])
		if w.of(x, worldKinds[i]) != w.shard(x, id) {
			continue
		}

		if ((p == nil && !w.unknown(i)) || (p != nil && p.lost)) && !w.lost[i] {
			w.fail("process %d was lost and not reported", i)
		}

		if w.lost[i] && live && p != nil && !p.lost {
			w.fail("process %d was reported as lost but is here", i)
		}
	}
}

func (w *world) die(x int) {
	w.dead[x] = true
	w.cut[x] = false
	w.expired[x] = false
	w.work[x], w.waiting[x] = nil, nil

	for i := range w.stream {
		w.stream[i].to[x] = nil
	}
}

func nodeName(x int) string { return string(rune('A' + x)) }
