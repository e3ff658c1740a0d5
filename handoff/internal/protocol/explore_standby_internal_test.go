//go:build !race

package protocol

import (
	"maps"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// The exploration of a mirror replacement: owner A, mirror B and standby C, with real replicas
// and the real table. Session 1 made the mirror, and session 2 replaces it.

type trioPlan struct {
	writes  int
	faults  int
	kinds   string            // A B C crash, l a stream breaks, d C drains and undrains, o the owner gives up, r it repeats Open
	hasty   bool              // the owner withdraws after any refused Open, even if an earlier one was logged
	born    bool              // the process does not exist at first
	blocks  bool              // the process may be copied in a block
	storage ownership.Storage // of all nodes, with sync durability
	off     rule
	mutate  mutation
}

// A trio is one state. Its slices and replicas are shared with earlier states and copied on write.
type trio struct {
	plan *trioPlan

	rep    [3]*Replica
	state  [3]string  // IDs of the executed writes
	turn   [3]*Effect // running
	at     [3]int     // applied, as an index into tables
	dead   [3]bool
	asked  [3]bool // the next write waits there
	tables []*ownership.Table

	flight  [2][2][]frame.Frame // by session; to the owner, then from it
	broken  [2]bool
	noticed [2][2]bool

	stores [3]trioStore

	proposals [][]ownership.Command // each list is proposed in order
	withdraws bool
	acked     string
	faults    int
	gone      bool
	violation string
}

type trioStep struct {
	name  string
	fault bool
	do    func(w *trio)
}

func newTrio(p *trioPlan) *trio {
	pair := newWorld(&plan{processes: 1, sessions: 1, pair: true, baked: true, born: p.born, storage: p.storage})
	w := &trio{plan: p, tables: []*ownership.Table{pair.top()}}

	w.commit(ownership.Join{Node: nodeID(nodeC), Start: 3, Name: "2", Release: "1", MaxLevel: ownership.MaxLevel, Hosting: true})
	w.commit(ownership.AssignMirror{Moves: []ownership.Move{{To: nodeID(nodeC)}}})
	w.tables = w.tables[2:]

	cfg := pair.rep[nodeA].cfg
	cfg.Self = view.Peer{Node: nodeID(nodeC), Inc: w.top().Members[nodeID(nodeC)].Inc}
	w.rep = [3]*Replica{pair.rep[nodeA], pair.rep[nodeB], NewReplica(cfg)}

	w.inheritStores(pair)

	for x, r := range w.rep {
		r.switches = newSwitches(p.off)
		w.apply(x)
	}

	return w
}

func (w *trio) top() *ownership.Table { return w.tables[len(w.tables)-1] }

func (w *trio) session() view.Session {
	return view.Session{ID: 2, From: peer(nodeA), To: w.rep[nodeC].cfg.Self, Pair: true}
}

func (w *trio) commit(c ownership.Command) bool {
	t := w.top().Clone()

	res := t.Apply(t.Index+1, c)
	if len(res.Changes)+len(res.Members) > 0 {
		w.tables = append(slices.Clip(w.tables), t)
	}

	return res.Err() == nil
}

func (w *trio) apply(x int) {
	v := tableView(w.tables[w.at[x]], 0, w.rep[x].cfg.Self)
	w.on(x, func(r *Replica, at Moment, out *Effects) { r.Applied(v, at, out) })
}

func (w *trio) on(x int, f func(r *Replica, at Moment, out *Effects)) {
	if w.dead[x] {
		return
	}

	var out Effects

	r := cloneReplica(w.rep[x])
	r.source.learner.copies = maps.Clone(r.source.learner.copies)
	r.source.blocks, r.target.blocks = maps.Clone(r.source.blocks), maps.Clone(r.target.blocks)
	r.cfg.Unpack = func(_ segue.ShardID, _ segue.Address, c frame.Contents) { w.state[x] = string(c.State) }

	w.rep[x] = r
	f(r, Moment{Lease: true}, &out)
	skipComparison(r, &out)
	w.plan.mutate.apply(r, &out)

	if r.cfg.Storage != nil {
		w.persist(x, &out)
	}

	for i := range out {
		w.carry(x, &out[i])
	}
}

// recordFor encodes a state so that only one node can read it.
func recordFor(x int, state string, ver uint64) record.Sealed {
	s := encode([]byte(state), ver)
	s.Bytes[0] = byte(x)

	return s
}

func (w *trio) carry(x int, e *Effect) {
	r, shards := w.rep[x], []segue.ShardID{0}
	epoch, s := ownership.ShardEpoch{Epoch: r.replacement.epoch}, w.session()
	propose := func(list ...ownership.Command) { w.proposals = append(slices.Clip(w.proposals), list) }

	switch k := e.Kind; {
	case k == EffectRun:
		e.Session = r.logged().link // also the index of the partner for which the host encodes
		w.turn[x] = e
	case k == EffectFreeze:
		w.on(x, func(r *Replica, at Moment, out *Effects) {
			r.Frozen(e.Process, e.Turn, recordFor(nodeC, w.state[x], e.Ver), "", at, out)
		})
	case k == EffectPack, k == EffectCheck:
		w.finishBlock(x, e)
	case k == EffectActivate:
		w.state[x] = string(decode(e.Record))
		w.on(x, func(r *Replica, at Moment, out *Effects) {
			r.Activated(e.Process, e.Turn, Activated{Exists: true}, at, out)
		})
	case k == EffectRestore && e.Record.Bytes != nil:
		w.state[x] = string(decode(e.Record))
	case k == EffectSend:
		w.send(x, e.Frame)
	case k == EffectReply:
		w.acked, w.asked[x] = string(e.Reply.Body.Bytes), false
	case k == EffectRefuse, k == EffectRedirect:
		w.asked[x] = false
	case k == EffectLost:
		w.lose()
	case k == EffectOutOfSync:
		propose(ownership.OutOfSync{Session: e.Session, Shards: shards})
	case k == EffectAbort && r.Unlogged():
		w.withdraws = true
	case k == EffectAbort:
		propose(ownership.Abort{Session: e.Session, Shards: shards})
	case k == EffectCommit && x == nodeC && !e.Barred && r.Unlogged():
		propose(ownership.Reassign{Shard: epoch, To: s.To.Node, ToInc: s.To.Inc})
	case k == EffectCommit && r.Unlogged():
		propose(ownership.OutOfSync{Session: 1, Shards: shards}, ownership.Open{
			Session: s.ID, From: s.From.Node, FromInc: s.From.Inc, To: s.To.Node, ToInc: s.To.Inc, Pair: true, Shards: []ownership.ShardEpoch{epoch},
		})
	case k == EffectCommit:
		propose(ownership.Commit{Session: e.Session, Shards: []ownership.Tally{{}}})
	}
}

// finishBlock does the host's work on a block at once.
func (w *trio) finishBlock(x int, e *Effect) {
	if a := e.Arrival; a != nil {
		a = a.clone()
		a.Check(func(_ string, in frame.Contents) (frame.Contents, bool) { return in, true })
		a.Seal()
		w.on(x, func(r *Replica, _ Moment, out *Effects) { r.Checked(a, out) })

		return
	}

	job := e.Packing
	if err := job.Add(0, frame.Contents{State: []byte(w.state[x])}, job.Processes[0].Table, 0); err != nil {
		w.violation = err.Error()
	}

	job.Seal()
	job.data = slices.Clone(job.data) // without its spare capacity
	w.on(x, func(r *Replica, at Moment, out *Effects) { r.Packed(job, at, out) })
}

func (w *trio) send(from int, f *frame.Frame) {
	i, side := int(f.Session)-1, 1-min(from, 1)
	to := side * (i + 1)

	if f.Record.Bytes != nil && f.Block == nil && int(f.Record.Bytes[0]) != to {
		w.violation = "a record is sent in another node's format"
	}

	if !w.broken[i] && !w.dead[to] {
		w.flight[i][side] = append(slices.Clip(w.flight[i][side]), *f)
	}
}

// lose records a reported loss, which takes at least two faults.
func (w *trio) lose() {
	w.gone = true
	if w.faults < 2 {
		w.violation = "one fault lost the shard"
	}
}

func (w *trio) steps() []trioStep {
	if w.gone {
		return nil
	}

	var list []trioStep

	add := func(possible bool, name string, do func(w *trio)) {
		if possible {
			list = append(list, trioStep{name: name, do: do})
		}
	}
	fault := func(possible bool, kind string, do func(w *trio)) {
		if possible && w.faults < w.plan.faults && strings.Contains(w.plan.kinds, kind) {
			list = append(list, trioStep{"fault " + kind, true, func(w *trio) { w.faults++; do(w) }})
		}
	}
	atOwner := func(f func(r *Replica, at Moment, out *Effects)) func(*trio) {
		return func(w *trio) { w.on(nodeA, f) }
	}

	t := w.top()
	addr := worldKinds[0]
	s := w.session()

	for x, r := range w.rep {
		name, self := "ABC"[x:x+1], r.cfg.Self
		if w.dead[x] {
			add(t.Live(self.Node, self.Inc), name+" is fenced", func(w *trio) { w.commit(ownership.Fence{Node: self.Node, Inc: self.Inc}) })

			continue
		}

		fault(true, name, func(w *trio) { w.dead[x] = true })
		add(w.at[x]+1 < len(w.tables), name+" applies an entry", func(w *trio) { w.at[x]++; w.apply(x) })
		add(len(w.stores[x].queued) > 0, name+" syncs its next writes", func(w *trio) { w.sync(x) })
		add(w.turn[x] != nil, name+" ends a turn", func(w *trio) { w.endTurn(x) })
		add(r.Owns() && !w.asked[x] && len(w.acked) < w.plan.writes, name+" gets a write", func(w *trio) {
			n := uint64(len(w.acked) + 1)
			w.asked[x] = true
			w.on(x, func(r *Replica, at Moment, out *Effects) {
				r.Request(addr, &record.Request{Client: record.ClientID{record.ClientLane, 1}, N: n, Base: n}, 1, at, out)
			})
		})
	}

	a := w.rep[nodeA]
	add(a.session.ID == 1, "A starts", atOwner(func(r *Replica, _ Moment, out *Effects) { r.ReplaceMirror(s, out) }))
	add(a.role == Flipping, "A copies", atOwner(func(r *Replica, _ Moment, out *Effects) { r.Flip(addr, out) }))
	add(a.Packs() && a.source.lastBlock == 0, "A packs", atOwner(func(r *Replica, _ Moment, out *Effects) { r.Pack(worldKinds[:1], out) }))
	fault(a.role.source(), "o", atOwner(func(r *Replica, _ Moment, out *Effects) { r.Retreat(s.ID, "timeout", false, out) }))

	withdraw := atOwner(func(r *Replica, at Moment, out *Effects) { r.WithdrawPairing(s.ID, at, out) })
	add(w.withdraws, "A withdraws", func(w *trio) { w.withdraws = false; withdraw(w) })

	draining := t.Members[s.To.Node].Draining
	drain := func(w *trio) { w.commit(ownership.Drain{Node: s.To.Node, Inc: s.To.Inc, On: !draining}) }
	fault(!draining, "d", drain)
	add(draining, "C undrains", drain)

	for i := range int(a.session.ID) {
		fault(!w.broken[i], "l", func(w *trio) { w.broken[i], w.flight[i] = true, [2][]frame.Frame{} })

		for side, x := range [2]int{nodeA, i + 1} {
			if w.dead[x] || w.noticed[i][side] {
				continue
			}

			add(w.broken[i] || w.dead[i+1-x], "ABC"[x:x+1]+" loses a stream", func(w *trio) {
				w.noticed[i][side] = true
				w.on(x, func(r *Replica, _ Moment, out *Effects) { r.Unlinked(segue.SessionID(i+1), nil, out) })
			})

			if queue := w.flight[i][side]; len(queue) > 0 {
				add(queue[0].Kind != frame.KindHello || w.rep[x].view.Index >= queue[0].Index, "ABC"[x:x+1]+" receives "+queue[0].Kind.String(), func(w *trio) {
					w.flight[i][side] = queue[1:]
					w.receive(x, queue[0])
				})
			}
		}
	}

	for i, cmds := range w.proposals {
		add(!draining || cmds[0].Type() != ownership.TypeReassign, "raft takes "+cmds[0].Type().String(), func(w *trio) {
			w.proposals = slices.Concat(w.proposals[:i], w.proposals[i+1:])
			if len(cmds) > 1 {
				w.proposals = append(w.proposals, cmds[1:])
			}

			if !w.commit(cmds[0]) && cmds[0].Type() == ownership.TypeOpen {
				w.withdraws = w.withdraws || w.top().Shards[0].LastSession < s.ID || w.plan.hasty
			}
		})
		fault(cmds[0].Type() == ownership.TypeOpen, "r", func(w *trio) { w.commit(cmds[0]) }) // the answer is lost
	}

	row := t.Shards[0]
	heir, inc, recoverable := t.Recoverable(0)
	add(recoverable, "the leader recovers", func(w *trio) {
		w.commit(ownership.Recover{Shard: ownership.ShardEpoch{Epoch: row.Epoch}, To: heir, ToInc: inc, Known: 1})
	})
	add(!recoverable && !t.Live(row.Owner, row.OwnerInc) && (w.dead[nodeC] || !w.rep[nodeC].MayAdopt()), "the leader records a loss", (*trio).lose)

	return list
}

func (w *trio) receive(x int, f frame.Frame) {
	f.Table = cloneTable(f.Table)

	w.on(x, func(r *Replica, at Moment, out *Effects) {
		if f.Kind == frame.KindHello {
			if !r.StandBy(w.session(), out) {
				w.broken[1], w.flight[1] = true, [2][]frame.Frame{}
			}
		} else if !r.Frame(&f, at, out) {
			w.violation = "a frame waits for a session that may never be logged"
		}
	})
}

func (w *trio) endTurn(x int) {
	e := w.turn[x]
	w.turn[x] = nil

	if e.Timer == "" {
		w.state[x] += string(requestID(0, int(e.Request.N)))
	}

	res := Ran{Exists: true, Reply: record.Reply{Body: record.Body{Bytes: []byte(w.state[x])}}, Record: recordFor(int(e.Session), w.state[x], e.Ver+1)}
	if e.Standby != (view.Peer{}) {
		res.Standby = &Ran{Record: recordFor(nodeC, w.state[x], e.Ver+1)}
	}

	w.on(x, func(r *Replica, at Moment, out *Effects) { r.Ran(e.Process, e.Turn, &res, at, out) })
}
