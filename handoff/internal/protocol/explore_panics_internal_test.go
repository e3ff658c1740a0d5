package protocol

import (
	"slices"
	"strings"

	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// Panics in the exploration: the host may undo any turn of a request, and reports that as a refusal. A turn may also
// hang, or end at any later step.

const (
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

func (w *world) mayPanic(e *Effect) bool {
	return w.panics < w.plan.panics && e.Kind == EffectRun && e.Timer == "" && e.Request.N != 0
}

func (w *world) panicActions(x, i int, add adder) {
	e := w.work[x][i]
	if !w.mayPanic(&e) {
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

		var sealed record.Sealed

		if state, found := w.recall(x, &t); found {
			sealed = encode(state, t.Ver)
		} else if t.Writes && (w.plan.store(x) != nil || t.Mirror != view.Peer{}) {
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

// recall returns the state from before a turn, if the store or the other node has that version.
func (w *world) recall(x int, t *StuckTurn) (state []byte, found bool) {
	i := slices.Index(worldKinds, t.Process)

	if w.plan.store(x) != nil && len(w.stores.queued[x]) == 0 {
		if c := w.read(w.disk(x), i); c != nil && c.Ver == t.Ver {
			return decode(c.Records[0]), true
		}
	}

	p := w.proc(1-x, i)
	if (t.Mirror == view.Peer{}) || w.dead[1-x] || p == nil || (p.mode != Mirror && p.mode != Delegated) || p.ver != t.Ver {
		return nil, false
	}

	if p.stored != nil {
		return decode(*p.stored), true
	}

	return []byte(w.history(1-x, i, p)), true
}

// checkMirrorOutlivesPanics is I13: only a fault ends a mirror.
func (w *world) checkMirrorOutlivesPanics(x int, e *Effect) {
	if w.panics == 0 || w.faults > 0 || !w.rep[x].Mirrored() {
		return
	}

	if e.Kind == EffectOutOfSync || e.Kind == EffectAbort {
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
