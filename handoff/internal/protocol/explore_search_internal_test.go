package protocol

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// result is what a search found.
type result struct {
	states    int
	complete  bool
	memory    uint64 // bytes that the process had from the system at the end
	violation string
	trace     []string
	elapsed   time.Duration
}

func (r result) String() string {
	end := "complete"
	if !r.complete {
		end = "bound reached"
	}

	if r.violation != "" {
		end = "violation: " + r.violation
	}

	return fmt.Sprintf("%d states, %s, %v, %d MiB", r.states, end, r.elapsed.Round(time.Millisecond), r.memory>>20)
}

// bounds limit a search. Only the number of states ends it, so its result is the same on every machine.
type bounds struct {
	states int
	memory uint64 // bytes that the garbage collector aims to stay below
}

// smallBounds are those of one search in every run of the tests. It takes some
// seconds and 300 MiB; on a busy machine it takes minutes.
var smallBounds = bounds{states: 1_000_000, memory: 1 << 30}

// inUse returns the memory that the process has from the system, in bytes.
func inUse() uint64 {
	var m runtime.MemStats

	runtime.ReadMemStats(&m)

	return m.Sys - m.HeapReleased
}

// search visits every state that can be reached, breadth first, so that a
// trace is as short as it can be. States are kept as 128-bit hashes; only the
// frontier holds worlds.
type search struct {
	h      hasher
	buf    [2][]byte
	seen   map[key]uint32
	parent []uint32
	good   []bool
	edges  [][2]uint32 // steps that are neither fault nor repair
	start  *world
	next   []visit // the states of the next level
}

// batch is the number of states that are expanded together, between two looks at
// the bounds.
const batch = 512

func explore(p *plan, b bounds) result {
	if inUse() > b.memory/2 {
		debug.FreeOSMemory() // what searches before have left
	}

	// There is much garbage and it lives short: it may pile up, but not to the bound.
	defer debug.SetGCPercent(debug.SetGCPercent(300))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(int64(b.memory / 8 * 7)))

	began := time.Now()
	s := &search{h: newHasher(), seen: map[key]uint32{}, start: newWorld(p)}
	res := result{}

	s.next = []visit{{s.start, 0}}
	s.add(s.start, s.h.key(s.start, &s.buf), 0)

	expanded := 0 // states are expanded in the order of their IDs

	for len(s.next) > 0 && len(s.parent) < b.states && res.violation == "" {
		level := s.next
		s.next = nil

		for part := range slices.Chunk(level, batch) {
			if len(s.parent) >= b.states || !s.visitAll(part, &res) {
				break
			}

			expanded += len(part)

			clear(part)
		}
	}

	// A state that was not expanded may lead to a good one, so I10 holds for it by assumption.
	for id := expanded; id < len(s.good); id++ {
		s.good[id] = true
	}

	if res.violation == "" {
		if stuck, n := s.stuck(); n > 0 {
			res.violation = fmt.Sprintf("I10: %d states have no way on without a repair", n)
			res.trace = s.trace(stuck)
		}
	}

	res.states = len(s.parent)
	res.elapsed = time.Since(began)
	res.memory = inUse()
	res.complete = res.violation == "" && expanded == res.states

	return res
}

// visit is a state whose steps have to be tried.
type visit struct {
	w  *world
	id uint32
}

// after is a state to which a step leads.
type after struct {
	w *world
	k key
	a action
}

// visitAll tries all steps of some states; it reports false at a violation.
func (s *search) visitAll(list []visit, res *result) bool {
	for i, found := range s.expandAll(list) {
		from := list[i].id

		for _, x := range found {
			if x.w.violation != "" {
				res.violation = x.w.violation
				res.trace = append(s.trace(from), x.a.name())

				return false
			}

			known := len(s.parent)
			id := s.add(x.w, x.k, from)

			if !x.a.fault && id != from {
				s.edges = append(s.edges, [2]uint32{id, from})
			}

			if int(id) == known {
				s.next = append(s.next, visit{x.w, id})
			}
		}
	}

	return true
}

// expandAll tries all steps of some states, on all processors. The order of what
// it returns does not depend on them.
func (s *search) expandAll(list []visit) [][]after {
	var (
		found = make([][]after, len(list))
		next  atomic.Int64
		group sync.WaitGroup
	)

	for range runtime.GOMAXPROCS(0) {
		group.Go(func() {
			var buf [2][]byte

			for i := next.Add(1) - 1; int(i) < len(list); i = next.Add(1) - 1 {
				w := list[i].w

				for _, a := range w.actions() {
					if v, happened := step(w, a); happened {
						found[i] = append(found[i], after{v, s.h.key(v, &buf), a})
					}
				}
			}
		})
	}

	group.Wait()

	return found
}

func step(w *world, a action) (v *world, happened bool) {
	v = w.clone()

	defer func() {
		if r := recover(); r != nil {
			v.fail("%v", r)
			happened = true
		}
	}()

	if !a.do(v) {
		return nil, false
	}

	v.check()

	return v, true
}

func (s *search) add(w *world, k key, from uint32) uint32 {
	if id, ok := s.seen[k]; ok {
		return id
	}

	id := uint32(len(s.parent))
	s.seen[k] = id
	s.parent = append(s.parent, from)
	s.good = append(s.good, w.good())

	return id
}

// good: everything is answered, reported as lost, or refused for good, with the
// reason why the state cannot be read here.
func (w *world) good() bool {
	if w.gone {
		return true
	}

	if w.plan.parks && w.faults == 0 && !w.unparked() {
		return false
	}

	for p := range w.plan.processes {
		for c := range 2 {
			if !w.lost[p] && !w.broken(p) && w.next[p][c] <= w.plan.requests[c] {
				return false
			}
		}
	}

	return true
}

// broken reports whether the owner refuses all requests to a process, whose state it could not read and whose
// former owner was fenced.
func (w *world) broken(i int) bool {
	for x := range 2 {
		r, p := w.of(x, worldKinds[i]), w.proc(x, i)
		if p != nil && p.mode == Local && p.broken != "" && r.Owns() && !w.dead[x] && w.top().At(r.cfg.Shard).Owner == nodeID(x) {
			return true
		}
	}

	return false
}

// stuck is I10: it goes backwards from the good states.
func (s *search) stuck() (first uint32, n int) {
	slices.SortFunc(s.edges, func(a, b [2]uint32) int { return int(a[0]) - int(b[0]) })

	var queue []uint32
	ok := slices.Clone(s.good)

	for i, g := range ok {
		if g {
			queue = append(queue, uint32(i))
		}
	}

	for len(queue) > 0 {
		to := queue[0]
		queue = queue[1:]
		i, _ := slices.BinarySearchFunc(s.edges, to, func(e [2]uint32, id uint32) int { return int(e[0]) - int(id) })

		for ; i < len(s.edges) && s.edges[i][0] == to; i++ {
			if from := s.edges[i][1]; !ok[from] {
				ok[from] = true
				queue = append(queue, from)
			}
		}
	}

	for i, way := range ok {
		if !way {
			if n == 0 {
				first = uint32(i)
			}

			n++
		}
	}

	return first, n
}

// trace finds the names of the steps to a state, by doing them again.
func (s *search) trace(to uint32) []string {
	var path []uint32
	for id := to; id != 0; id = s.parent[id] {
		path = append(path, id)
	}

	slices.Reverse(path)

	var names []string
	w := s.start

	for _, id := range path {
		for _, a := range w.actions() {
			v, happened := step(w, a)
			if !happened || v.violation != "" {
				continue
			}

			if got, ok := s.seen[s.h.key(v, &s.buf)]; ok && got == id {
				names = append(names, a.name())
				w = v

				break
			}
		}
	}

	return names
}

// exploreFully fails the test if there is a violation, or more than the bounds allow.
func exploreFully(t *testing.T, p *plan) {
	t.Helper()

	res := explore(p, smallBounds)
	t.Log(p.name+":", res)

	if !res.complete {
		t.Errorf("%s: %s%s", p.name, res, res.story())
	}
}

func (r result) story() string { return "\n  " + strings.Join(r.trace, "\n  ") }
