package protocol

import (
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// Panics in the exploration: any turn of a request may replace its state by poison. The host rolls
// that back within the turn if a copy is at hand, or fails to, as after a timeout. A turn may also
// hang, or end at any later step.

const (
	poison = "!"      // the state of a poisoned process
	panics = "panics" // the outcome of a turn, for finish

	unbornMark = '-'
)

// encodeUnborn returns the record of a process whose first turn has panicked.
func encodeUnborn(ver uint64) record.Sealed {
	s := encode(nil, ver)
	s.Bytes[0] = unbornMark

	return s
}

func unborn(s record.Sealed) bool { return s.Bytes != nil && s.Bytes[0] == unbornMark }

func (w *world) poisoned(x int, addr segue.Address) bool { return string(w.state[x][addr]) == poison }

func (w *world) mayPanic(x int, e *Effect) bool {
	return w.panics < w.plan.panics && e.Kind == EffectRun && e.Timer == "" && e.Request.N != 0 && !w.poisoned(x, e.Process)
}

func (w *world) panicActions(x, i int, add adder) {
	e := w.work[x][i]
	if !w.mayPanic(x, &e) {
		return
	}

	add(true, func(w *world) bool {
		w.panics++
		w.finish(x, i, panics)

		return true
	}, "a turn of %s PANICS at %s", e.Process, nodeName(x))

	if w.plan.hangs {
		add(true, func(w *world) bool {
			w.panics++
			w.change(x)
			w.work[x] = slices.Delete(w.work[x], i, i+1)

			return true
		}, "a turn of %s HANGS at %s", e.Process, nodeName(x))
	}
}

// rescueActions abandons a turn that hangs, as a move or a stop does. Only a process without a copy may be lost by that.
func (w *world) rescueActions(x int, r *Replica, add adder) {
	if !w.plan.hangs {
		return
	}

	for _, t := range r.Stuck(0, 0) {
		if slices.ContainsFunc(w.work[x], func(e Effect) bool { return e.Turn == t.Turn }) {
			continue
		}

		before := Effect{Process: t.Process, Ver: t.Ver, Mode: Local, Store: w.plan.store(x) != nil, Recall: t.Mirror != view.Peer{}}

		var sealed record.Sealed

		if state, found := w.recall(x, &before); found {
			sealed = encode(state, t.Ver)
		} else if t.Writes && (before.Store || before.Recall) {
			continue
		}

		add(false, func(w *world) bool {
			w.on(x, w.shard(x, r.cfg.Shard), func(r *Replica, at Moment, out *Effects) {
				if r.Abandon(&t, sealed, at, out) {
					w.reported([]string{t.Process.String()}, nil)
				}
			})

			return true
		}, "%s abandons the turn of %s", nodeName(x), t.Process)
	}
}

// finishPanic ends a turn that panics, finds its process poisoned, or rolls it back. A rollback within
// the turn changes nothing, as any refusal, so only the one that fails is drawn.
func (w *world) finishPanic(x int, r *Replica, e *Effect, outcome string) {
	res := Ran{Refusal: segue.ErrPoisoned.Code()}

	switch {
	case e.Timer == RollbackTimer:
		state, found := w.recall(x, e)
		if found {
			w.state[x][e.Process] = state
		}

		res.Damaged = !found || (e.Store && string(state) == poison)
	case outcome == panics:
		_, res.Damaged = w.state[x][e.Process]
		if res.Damaged {
			w.state[x][e.Process] = []byte(poison)
			w.poisonedOwner(slices.Index(worldKinds, e.Process)) // before a cutover makes a copy of the poison
		}

		if e.Mode == Exec && !e.Recall {
			res.Failed = outcome
		}
	}

	var out Effects

	r.Ran(e.Process, e.Turn, &res, w.moment(x), &out)
	w.do(x, r.cfg.Shard, out)
}

// recall returns the state from before a turn, if the store or the other node has that version.
func (w *world) recall(x int, e *Effect) (state []byte, found bool) {
	i := slices.Index(worldKinds, e.Process)

	if e.Store && e.Mode == Local && len(w.stores.queued[x]) == 0 {
		if c := w.read(w.disk(x), i); c != nil && c.Ver == e.Ver {
			return decode(c.Records[0]), true
		}
	}

	p := w.proc(1-x, i)
	if !e.Recall || w.dead[1-x] || p == nil || (p.mode != Mirror && p.mode != Delegated) || p.ver != e.Ver {
		return nil, false
	}

	if p.stored != nil {
		return decode(*p.stored), true
	}

	return []byte(w.history(1-x, i, p)), true
}

// checkPoison is I13: a process stays poisoned only if no good copy is left.
func (w *world) checkPoison() {
	for i := range w.plan.processes {
		if x, p := w.poisonedOwner(i); p != nil && p.damage == intact {
			w.fail("I13: process %d stays poisoned at %s although a good copy exists", i, nodeName(x))
		}
	}
}

// poisonedOwner returns the owner's entry of a process, if that is poisoned and a good copy exists.
// Without such a copy the process counts as lost from now on.
func (w *world) poisonedOwner(i int) (x int, p *process) {
	row := &w.top().Shards[0]

	for _, q := range w.top().Quarantined {
		if q.Process == worldKinds[i].String() {
			row = &q.Shard
		}
	}

	x = int(row.Owner[0]) - 1
	p = w.proc(x, i)

	if w.lost[i] || w.dead[x] || p == nil || p.work == workActivate || p.mode == Delegated || w.history(x, i, p) != poison {
		return x, nil
	}

	mirrored := row.Mirror.Session != 0 || (row.Session.ID != 0 && p.paired)
	copied := w.proc(1-x, i) // nil while its record is on the way

	if w.plan.storage == ownership.StorageNone && (!mirrored || w.dead[1-x] || (copied != nil && w.history(1-x, i, copied) == poison)) {
		w.lost[i] = true

		return x, nil
	}

	return x, p
}

// checkMirrorOutlivesPanics is the other half of I13: only a fault ends a mirror.
func (w *world) checkMirrorOutlivesPanics(x int, e *Effect) {
	if w.panics == 0 || w.faults > 0 || !w.rep[x].Mirrored() {
		return
	}

	// A process that has run no turn cannot be swapped, so its session ends if it cannot be restored.
	if e.Kind == EffectOutOfSync || (e.Kind == EffectAbort && !strings.Contains(e.Detail, "waits to be restored")) {
		w.fail("I13: a panic ends the mirror of %s: %s", nodeName(x), e.Detail)
	}
}

// panicPlans returns every kind of session with panics and hangs, without a store and on both stores.
func panicPlans(requests, faults int) []plan {
	plans := []plan{
		{name: "handoff", sessions: 2},
		{name: "birth", sessions: 1, born: true, bake: true},
		{name: "bake", sessions: 1, bake: true},
		{name: "bake in blocks", sessions: 1, bake: true, blocks: 1},
		{name: "bake in pieces", sessions: 1, bake: true, large: true},
		{name: "undo in the bake", sessions: 2, bake: true, baked: true, undo: true},
		{name: "pairing", sessions: 1, pair: true},
		{name: "drain to the mirror", sessions: 2, pair: true, baked: true, undo: true, bake: true},
	}

	for _, p := range slices.Concat(durablePlans(0, [2]int{}), migrationPlans(0, [2]int{})) {
		if !p.misfit {
			p.name = strings.Replace(p.name, ", requests 0+0, 0 faults", "", 1)
			plans = append(plans, p)
		}
	}

	for i := range plans {
		p := &plans[i]
		p.processes, p.requests = 1, [2]int{requests, 0}
		p.faults, p.kinds = faults, "ABablos"
		p.panics = 1
		p.hangs = true
		p.atomic = true
	}

	return plans
}
