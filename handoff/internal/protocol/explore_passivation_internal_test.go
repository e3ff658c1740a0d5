package protocol

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// With passivation, an owner or a mirror takes its processes out of memory at any time. A fetch
// reads the store at any later time, and its outcome arrives later still, or it fails.

// A storeRead is a fetch that has read the store and has not been reported. A node has one at a time.
type storeRead struct {
	fetch Fetch // Turn is 0 if there is none
	disk  disk
}

func (x passiveIndex) clone() (c passiveIndex) {
	if len(x) > 0 {
		c = passiveIndex{}
	}

	for addr, e := range x.All() {
		c.Set(addr, e)
	}

	return c
}

// peek returns the entry that find would give a process, without changing the replica.
func (r *Replica) peek(addr segue.Address) *process {
	e, ok := r.dir.Get(addr)
	if !ok {
		return r.procs[addr]
	}

	p := &process{addr: addr, mode: r.role.mode(), ver: e.ver, exists: true}
	if e.form == formPassive {
		p.disk = onDisk | passive
	}

	if e.form == formPassive && r.source.rostered {
		p.cutOverPassive()
	}

	return p
}

// history returns the state from which node x would continue process i.
func (w *world) history(x, i int, p *process) string {
	if ref, ok := w.rep[x].dir.packed.Get(worldKinds[i]); ok {
		return string(ref.member().State)
	}

	switch {
	case p.stored != nil && (p.mode == Mirror || p.disk&passive != 0):
		return string(decode(*p.stored))
	case p.disk&passive == 0:
		return string(w.state[x][worldKinds[i]])
	}

	if c := w.read(w.disk(x), i); c != nil {
		return string(decode(c.Records[0]))
	}

	return ""
}

// pendingFetches returns the fetches whose outcome a replica awaits.
func (w *world) pendingFetches(r *Replica) (list []Fetch) {
	if r.passive.fetch != 0 {
		list = append(list, Fetch{Turn: r.passive.fetch})
	}

	for _, addr := range worldKinds {
		if p := r.procs[addr]; p != nil && p.work == workFetch {
			list = append(list, Fetch{Process: addr, Turn: p.turn})
		}
	}

	return list
}

func (w *world) passivationActions(x int, add adder) {
	if !w.plan.passivates || w.dead[x] {
		return
	}

	r, name := w.rep[x], nodeName(x)
	on := func(fault bool, f func(r *Replica, out *Effects), what string, args ...any) {
		add(fault, func(w *world) bool {
			if fault {
				w.faults++
			}

			w.on(x, w.rep[x], func(r *Replica, _ Moment, out *Effects) { f(r, out) })

			return true
		}, what, args...)
	}

	for i := range w.plan.processes {
		if p := r.procs[worldKinds[i]]; p != nil && p.idle() {
			add(false, func(w *world) bool { return w.passivate(x, p.addr) }, "%s passivates process %d", name, i)
		}

		if p := r.procs[worldKinds[i]]; p != nil && p.disk&passive != 0 && p.turn == 0 {
			on(false, func(r *Replica, _ *Effects) { r.refetch(r.procs[p.addr]) }, "%s sweeps process %d", name, i)
		}
	}

	to, pair := r.Destination()
	if s := (view.Session{To: to, Pair: pair, Bake: w.plan.bake}); to != (view.Peer{}) && !r.sendable(s) {
		on(false, func(r *Replica, _ *Effects) { r.Prefetch(s, 0) }, "%s prefetches the shard", name)
	}

	if w.stores.reads[x].fetch.Turn != 0 {
		add(false, func(w *world) bool { w.finishFetch(x); return true }, "the fetch of %s returns", name)

		return
	}

	for _, f := range w.pendingFetches(r) {
		add(false, func(w *world) bool { w.stores.reads[x] = storeRead{f, *w.disk(x)}; return true }, "%s fetches %q", name, f.Process.Key)

		if w.may("f") {
			on(true, func(r *Replica, out *Effects) { r.FetchFailed(f, "no", out) }, "FETCH FAILS of %q at %s", f.Process.Key, name)
		}
	}
}

// passivate runs a pass in which the host releases one process.
func (w *world) passivate(x int, addr segue.Address) (left bool) {
	barrier := &w.stores.barriers[x][0]
	if w.breaks("a process leaves memory after its writes are synced") {
		barrier = &Barrier{}
	}

	w.on(x, w.rep[x], func(r *Replica, at Moment, _ *Effects) {
		r.passive.heldUntil = 0 // any time may have passed

		n, _ := r.Passivate(barrier, at, func(c *Candidate) bool {
			if c.Process == addr {
				delete(w.state[x], addr)
			}

			c.Unchecked = w.plan.unchecked

			return c.Process == addr
		})
		left = n > 0
	})

	return left
}

func (w *world) finishFetch(x int) {
	read := w.stores.reads[x]
	w.stores.reads[x] = storeRead{}
	list := w.storedIn(&read.disk, read.fetch.Process)

	for i := range list {
		if w.breaks("the reply table is read back") {
			list[i].Table = record.Table{}
		}
	}

	w.on(x, w.rep[x], func(r *Replica, at Moment, out *Effects) {
		r.Fetched(read.fetch, list, at, out)
		if read.fetch.Process == (segue.Address{}) && len(list) > 0 {
			r.Fetched(read.fetch, nil, at, out)
		}
	})
}

func (e *encoder) passivation(x int) {
	r, read := e.w.rep[x], &e.w.stores.reads[x]
	if !e.w.plan.passivates || e.w.dead[x] {
		return
	}

	e.flags(r.source.rostered, r.passive.fetch != 0, read.fetch.Turn != 0, r.passive.unchecked)
	e.num(slices.Index(e.w.pendingFetches(r), read.fetch))

	for i, addr := range worldKinds {
		entry, ok := r.dir.passive.Get(addr)
		e.flags(ok, entry.chained, entry.expires != 0)
		e.num(int(entry.ver), len(read.disk.chains[i]))
		e.b = append(e.b, slices.Concat(read.disk.chains[i]...)...)
	}
}

// passivePlans returns the durable plans with passivation, and an exchange of roles with the mirror.
func passivePlans(faults int, requests [2]int) []plan {
	plans := durablePlans(faults, requests)

	for _, p := range plans {
		if p.pair && p.storage == ownership.StorageLocal {
			p.name = "exchange after a " + p.name
			p.sessions = 2
			p.baked = true
			p.undo = true
			p.bake = true
			plans = append(plans, p)

			p.name, p.unchecked = "checked "+p.name, true
			plans = append(plans, p)
		}
	}

	for i := range plans {
		plans[i].passivates, plans[i].kinds = true, plans[i].kinds+"f"
	}

	return plans
}
