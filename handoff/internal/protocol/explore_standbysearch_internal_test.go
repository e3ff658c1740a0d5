//go:build !race

package protocol

import (
	"fmt"
	"hash/maphash"
	"strings"
)

// check requires that the owner and the logged mirror have every acknowledged write, once.
func (w *trio) check() {
	for x, r := range w.rep {
		if w.gone || w.dead[x] || (!r.Owns() && w.top().Shards[0].Mirror.Node != nodeID(x)) {
			continue
		}

		if r.cfg.Storage != nil {
			w.checkStore(x)
		}

		if r.Loading() {
			continue
		}

		p, state := r.procs[worldKinds[0]], w.state[x]
		if p != nil && p.stored != nil {
			state = string(decode(*p.stored))
		}

		if (p == nil && !w.plan.born) || !strings.HasPrefix(state, w.acked) || !strings.HasPrefix("bcd", state) {
			w.violation = fmt.Sprintf("%c has %q (present: %t), but a client saw %q", "ABC"[x], state, p != nil, w.acked)
		}
	}
}

// finished: every write is answered and no session is left; without faults C is the mirror.
func (w *trio) finished() bool {
	row := w.top().Shards[0]
	x := row.Owner[0] - 1

	return w.gone || (len(w.acked) == w.plan.writes && !w.dead[x] && w.rep[x].role == Owner && (w.faults > 0 || row.Mirror.Session == 2))
}

func (w *trio) key(h hasher) key {
	e := &encoder{w: &world{plan: &plan{}, tables: w.tables}, name: [2]int{0, 1}}
	lo := len(w.tables) - 1

	for x, r := range w.rep {
		e.flags(w.dead[x])
		if w.dead[x] {
			continue
		}

		lo = min(lo, w.at[x])
		e.num(len(w.tables)-w.at[x], len(w.state[x]))
		e.session(r)
		e.num(int(r.replacement.phase), r.replacement.confirms, int(r.source.learner.copies[worldKinds[0]].confirmed))
		e.flags(receives(r) && len(r.target.roster) > 0, w.asked[x], w.turn[x] != nil)

		if r.cfg.Storage != nil {
			w.hashStore(e, x)
		}

		e.num(int(r.source.lastBlock), len(r.source.blocks[1].members), len(r.target.blocks))
		e.flags(r.source.blocks[1].taken)

		if turn := w.turn[x]; turn != nil {
			e.num(int(turn.Session), int(turn.Standby.Inc))
		}

		for _, p := range r.procs {
			e.num(int(p.mode), int(p.ver), int(p.confirmed), len(p.queue), len(p.held()), int(p.block))
			e.flags(p.paired, p.active, p.wantCutover, p.listed, p.exists, p.lost)
		}
	}

	e.num(len(w.tables)-lo, len(w.acked), w.faults)
	e.flags(w.gone, w.withdraws)

	for _, t := range w.tables[lo:] {
		e.table(t)
		e.flags(t.Members[nodeID(nodeC)].Fenced, t.Members[nodeID(nodeC)].Draining)
	}

	for i := range w.flight {
		for side, x := range [2]int{nodeA, i + 1} {
			deaf := w.dead[x] || w.noticed[i][side]
			e.flags(w.broken[i], deaf)
			if deaf {
				continue
			}

			e.num(len(w.flight[i][side]))

			for _, f := range w.flight[i][side] {
				e.num(int(f.Kind), int(f.Ver), len(f.Process.Key), len(f.Names))

				if f.Block != nil {
					e.block(f.Block, f.Record.Bytes)
				}
			}
		}
	}

	for _, cmds := range w.proposals {
		e.num(len(cmds), int(cmds[0].Type()), int(proposalSession(cmds[0])))
	}

	return key{maphash.Bytes(h.seeds[0], e.b), maphash.Bytes(h.seeds[1], e.b)}
}

// exploreTrio visits every reachable state breadth first, and returns the first violation with its trace.
func exploreTrio(p *trioPlan) (states int, violation string) {
	h := newHasher()
	queue := []*trio{newTrio(p)}
	names := []string{""}
	s := &search{seen: map[key]uint32{queue[0].key(h): 0}, parent: []uint32{0}, good: []bool{false}}
	trace := func(id uint32) (text string) {
		for ; id != 0; id = s.parent[id] {
			text = "\n  " + names[id] + text
		}

		return text
	}

	for from := uint32(0); int(from) < len(queue); from++ {
		for _, step := range queue[from].steps() {
			w := *queue[from]
			step.do(&w)

			w.check()
			if w.violation != "" {
				return len(queue), w.violation + trace(from) + "\n  " + step.name
			}

			k := w.key(h)

			id, known := s.seen[k]
			if !known {
				id = uint32(len(queue))
				s.seen[k] = id
				s.parent = append(s.parent, from)
				s.good = append(s.good, w.finished())
				queue, names = append(queue, &w), append(names, step.name)
			}

			if !step.fault {
				s.edges = append(s.edges, [2]uint32{id, from})
			}
		}

		queue[from] = nil
	}

	if first, n := s.stuck(); n > 0 {
		return len(queue), "no way to finish" + trace(first)
	}

	return len(queue), ""
}
