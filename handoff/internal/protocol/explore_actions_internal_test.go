package protocol

import (
	"fmt"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// action is one thing that may happen next. A repair or a fault is not allowed
// on the way out of a state (I10).
type action struct {
	name  func() string
	fault bool
	do    func(w *world) bool // false: it cannot happen now
}

// actions lists what may happen in w.
func (w *world) actions() []action {
	if w.gone {
		return nil
	}

	var list []action

	add := func(fault bool, do func(w *world) bool, name string, args ...any) {
		list = append(list, action{name: func() string { return fmt.Sprintf(name, args...) }, fault: fault, do: do})
	}

	for x := range 2 {
		if !w.dead[x] {
			w.clientActions(x, add)
			w.hostActions(x, add)
			w.yieldActions(x, add)
			w.chunkActions(x, add)
			w.blockActions(x, add)
			w.networkActions(x, add)

			for _, r := range w.replicas(x) {
				w.sourceActions(x, r, add)
				w.rescueActions(x, r, add)
			}

			w.mirrorActions(x, add)
			w.compareActions(x, add)
		}

		for id := range w.top().All() {
			w.leaderActions(x, id, add)
		}

		w.storeActions(x, add)
		w.leaseActions(x, add)
		w.faultActions(x, add)
	}

	w.raftActions(add)
	w.assignActions(add)

	return list
}

type adder func(fault bool, do func(w *world) bool, name string, args ...any)

// clientActions: a request, its retry or a late duplicate arrives.
func (w *world) clientActions(x int, add adder) {
	for p := range w.plan.processes {
		for c := range 2 {
			for n := 1; n <= min(w.next[p][c], w.plan.requests[c]); n++ {
				t := ticket(x, p, c, n)
				if _, out := w.waiting[x][t]; out || w.lost[p] {
					continue
				}

				if w.isRead(c, n) && n < w.next[p][c] {
					continue // a read that was answered is not sent again
				}

				add(false, func(w *world) bool {
					w.change(x)
					w.waiting[x][t] = len(w.acked[p])
					w.on(x, w.of(x, worldKinds[p]), func(r *Replica, at Moment, out *Effects) {
						r.Request(worldKinds[p], w.request(p, c, n), t, at, out)
					})

					return true
				}, "request %d of client %d for process %d arrives at %s", n, c, p, nodeName(x))
			}
		}
	}
}

// hostActions: a turn, an encoding, an activation ends.
func (w *world) hostActions(x int, add adder) {
	for i, e := range w.work[x] {
		if e.Kind == EffectPack || e.Kind == EffectCheck {
			w.blockWorkActions(x, i, add)

			continue
		}

		what := [...]string{EffectRun: "a turn", EffectFreeze: "an encoding", EffectActivate: "an activation"}[e.Kind]
		add(false, func(w *world) bool { w.finish(x, i, w.outcome(x, i)); return true }, "%s of %s ends at %s", what, e.Process, nodeName(x))

		w.panicActions(x, i, add)

		if e.Kind == EffectActivate && w.may("n") {
			add(true, func(w *world) bool { w.faults++; w.finish(x, i, "no"); return true }, "ACTIVATION FAILS of %s at %s", e.Process, nodeName(x))
		}

		if (e.Kind == EffectFreeze || (e.Kind == EffectRun && e.Seal)) && w.may("e") {
			add(true, func(w *world) bool { w.faults++; w.finish(x, i, "no"); return true }, "ENCODING FAILS of %s at %s", e.Process, nodeName(x))
		}
	}
}

func (w *world) networkActions(x int, add adder) {
	for i := range w.stream {
		l := &w.stream[i]

		if l.up && len(l.to[x]) > 0 {
			f := l.to[x][0]
			add(false, func(w *world) bool {
				known := false

				if r := w.shard(x, f.Shard); r != nil {
					w.checkSwapBack(r, &f)

					w.stream[i].to[x] = w.stream[i].to[x][1:]
					w.on(x, r, func(r *Replica, at Moment, out *Effects) { known = w.receive(x, i, r, &f, at, out) })
					w.emptied(x, i)
				}

				return known
			}, "%s receives %s of session %d", nodeName(x), f.Kind, f.Session)
		}

		id := segue.SessionID(i + 1)
		for _, r := range w.replicas(x) {
			if l.saw[x] || !r.uses(id) || (!w.dead[1-x] && !l.broken && !l.saw[1-x]) {
				continue
			}

			add(false, func(w *world) bool {
				w.stream[i].saw[x] = true
				w.on(x, w.shard(x, r.cfg.Shard), func(r *Replica, _ Moment, out *Effects) { r.Unlinked(id, nil, out) })

				return true
			}, "%s notices that the stream of session %d is lost", nodeName(x), id)
		}
	}

	if w.connected(x) && w.at[x]+1 < len(w.tables) {
		add(false, func(w *world) bool { w.apply(x); return true }, "%s applies the next entry", nodeName(x))
	}
}

// emptied lets x receive that nothing is left at the source together with what came
// before: that way there are fewer states.
func (w *world) emptied(x, i int) {
	for {
		to := w.stream[i].to[x]
		if w.plan.frames || len(to) == 0 || to[0].Kind != frame.KindRoster || len(to[0].Names) > 0 {
			return
		}

		f := to[0]
		w.stream[i].to[x] = to[1:]
		w.on(x, w.shard(x, f.Shard), func(r *Replica, at Moment, out *Effects) { r.Frame(&f, at, out) })
	}
}

// sourceActions: what the driver of a source does by itself for a shard.
func (w *world) sourceActions(x int, r *Replica, add adder) {
	shard := r.cfg.Shard

	if r.role == Flipping {
		for i := range w.plan.processes {
			addr := worldKinds[i]
			if p := r.procs[addr]; p != nil && p.mode == Local && !p.paired && !p.wantCutover && p.work != workFreeze && r.fits(p) && w.flips(x, addr) {
				add(false, func(w *world) bool {
					w.on(x, w.shard(x, shard), func(r *Replica, _ Moment, out *Effects) { r.Flip(addr, out) })

					return true
				}, "%s flips process %d", nodeName(x), i)
			}
		}
	}

	moves := !r.view.Held && r.view.Assigned == peer(1-x)
	pairs := !moves && !r.Mirrored() && r.view.AssignedMirror == peer(1-x)

	if r.role == Owner && r.view.Session.ID == 0 && w.connected(x) && !w.dead[1-x] && (moves || pairs) &&
		int(w.lastSession()) < w.plan.sessions && !w.proposedOpen() && w.tables[w.at[x]].Live(nodeID(1-x), peer(1-x).Inc) {
		add(false, func(w *world) bool {
			w.change(x)
			r := w.shard(x, shard)
			id := w.lastSession() + 1

			bake := w.plan.bake && x == nodeA && shard == 0 && !pairs
			if !r.Move(view.Session{ID: id, From: peer(x), To: peer(1 - x), Bake: bake, Pair: pairs}) {
				return false
			}

			w.from[id-1] = x
			w.propose(ownership.Open{
				Session: id, From: nodeID(x), FromInc: peer(x).Inc, To: nodeID(1 - x), ToInc: peer(1 - x).Inc,
				Bake: bake, Pair: pairs,
				Shards: []ownership.ShardEpoch{{Shard: shard, Epoch: r.view.Epoch}},
			})

			return true
		}, "%s opens a session for shard %d", nodeName(x), shard)
	}

	if r.role.source() && r.role != Aborting && w.may("o") {
		add(true, func(w *world) bool {
			w.faults++
			w.on(x, w.shard(x, shard), func(r *Replica, _ Moment, out *Effects) { r.Retreat(r.session.ID, "operator", false, out) })

			return true
		}, "OPERATOR aborts at %s", nodeName(x))
	}
}

// uses reports whether a replica still relies on the stream of a session.
func (r *Replica) uses(id segue.SessionID) bool {
	return (r.session.ID == id && r.linked) || (r.mirror.link == id && !r.mirror.lost)
}

// logged returns the follower that the log names: the target of a pairing, or the mirror.
func (r *Replica) logged() *follower {
	if r.pairing() && !r.Unlogged() {
		return &r.source.learner
	}

	return &r.mirror
}

// mirrorActions: how a bake ends before its time.
func (w *world) mirrorActions(x int, add adder) {
	r := w.rep[x]

	id := r.logged().link
	if id == 0 {
		return
	}

	end := ownership.OutOfSync{Session: id, Shards: []segue.ShardID{0}}
	if r.mirror.lost && !slices.ContainsFunc(w.proposals, func(c ownership.Command) bool { return sameProposal(c, end) }) {
		add(false, func(w *world) bool { w.propose(end); return true }, "%s proposes OutOfSync", nodeName(x))
	}

	if !r.logged().lost && !w.stream[id-1].saw[x] && w.may("s") {
		add(true, func(w *world) bool {
			w.faults++
			w.stream[id-1].saw[x] = true
			w.on(x, w.rep[x], func(r *Replica, _ Moment, out *Effects) { r.Unlinked(id, nil, out) })

			return true
		}, "the mirror of %s is SLOW", nodeName(x))
	}
}

// replicas lists those of x.
func (w *world) replicas(x int) []*Replica { return append([]*Replica{w.rep[x]}, w.apart[x]...) }

func (w *world) lastSession() segue.SessionID {
	last := w.top().Shards[0].LastSession
	for _, q := range w.top().Quarantined {
		last = max(last, q.Shard.LastSession)
	}

	return last
}

// assignActions: where the shard and what was taken out of it should be.
func (w *world) assignActions(add adder) {
	t := w.top()
	home := &t.Shards[0]

	if w.plan.pair && w.plan.undo && !w.undone && home.Owner == nodeID(nodeA) {
		add(false, func(w *world) bool {
			w.undone = true
			w.commit(ownership.Assign{Moves: []ownership.Move{{Shard: 0, To: nodeID(nodeB)}}})

			return true
		}, "the shard is ASSIGNED to its mirror")
	}

	if !w.plan.pair && w.plan.undo && !w.undone && home.Owner == nodeID(nodeB) {
		add(false, func(w *world) bool {
			w.undone = true
			w.commit(ownership.Assign{Moves: []ownership.Move{{Shard: 0, To: nodeID(nodeA)}}})

			return true
		}, "the shard is ASSIGNED to A again")
	}

	if w.plan.parks {
		w.parkActions(add)

		return
	}

	for id, s := range t.All() {
		if id > 0 && w.plan.home && s.Owner != home.Owner && s.Assigned.IsZero() && !w.undone {
			add(false, func(w *world) bool {
				w.fixed = true
				w.commit(ownership.Assign{Moves: []ownership.Move{{Shard: id, To: home.Owner}}})
				w.commit(ownership.Unhold{Shards: []segue.ShardID{id}})

				return true
			}, "quarantined process %d is sent after its shard", id)
		}
	}
}

func (w *world) proposedOpen() bool {
	return slices.ContainsFunc(w.proposals, func(c ownership.Command) bool { return c.Type() == ownership.TypeOpen })
}

func (w *world) connected(x int) bool { return !w.dead[x] && !w.cut[x] }

func (w *world) may(kind string) bool {
	return w.faults < w.plan.faults && (w.plan.kinds == "" || strings.Contains(w.plan.kinds, kind))
}

func (w *world) breaks(rule string) bool { return w.plan.sabotage == rule }
