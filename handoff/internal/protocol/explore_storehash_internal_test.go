package protocol

import (
	"cmp"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

func (e *encoder) stores() {
	s := &e.w.stores

	for x := range 2 {
		e.num(int(s.disks[x].marker), len(s.queued[x]), len(s.loads[x]))
		e.flags(s.rewound, s.untold[x])
		e.passivation(x)
		e.storedCoverage(&s.disks[x])

		for shard, fence := range s.disks[x].fences {
			e.epoch(x, segue.ShardID(shard), fence)
		}

		for _, chain := range s.disks[x].chains {
			e.num(len(chain))
			e.b = append(e.b, slices.Concat(chain...)...)
		}

		for _, writes := range s.queued[x] {
			e.writes(x, writes)
		}

		for i := 0; i < len(e.w.replicas(x)) && !e.w.dead[x]; i++ {
			e.storedCopy(x, e.w.replicas(x)[i])
			e.barrier(&s.barriers[x][i], s.owned[x][i])
		}
	}
}

// epoch names an epoch by its place among those that matter.
func (e *encoder) epoch(x int, shard segue.ShardID, epoch segue.Epoch) {
	if row := e.w.top().At(shard); row != nil && e.w.plan.storageOf(x) == ownership.StorageShared {
		e.num(cmp.Compare(epoch, row.Epoch), cmp.Compare(epoch, e.w.disk(x).fences[shard]))
	}
}

func (e *encoder) writes(x int, writes []Write) {
	e.num(len(writes))

	for i := range writes {
		w := &writes[i]
		e.num(int(w.Op), int(w.Shard), len(w.Keep), len(w.Data), slices.Index(worldKinds, w.Process))
		e.flags(w.Trim)
		e.coverage(w.Coverage)
		e.epoch(x, w.Shard, w.Epoch)
		e.b = append(e.b, w.Data...)
	}
}

func (e *encoder) storedCopy(x int, r *Replica) {
	c := &r.disk
	e.flags(c.loading != 0, c.complete, c.peerStores, r.admission.deferred.Unlisted != "", c.current)
	e.flags(c.peerDiffers, c.private, c.rewound, c.covered.written, c.covered.counted)
	e.epoch(x, r.cfg.Shard, c.epoch)

	for _, addr := range worldKinds {
		e.writes(x, c.withheld[addr])

		if p := r.procs[addr]; p != nil {
			e.num(int(p.disk))
			e.flags(c.saving[addr], p.running != nil && p.running.whole)
		}
	}
}

func (e *encoder) barrier(b *Barrier, owned bool) {
	ahead := func(seq uint64) int { return int(max(seq, b.done) - b.done) }

	e.flags(b.fenced, owned)
	e.num(ahead(b.floor), ahead(b.claim), ahead(b.last[worldKinds[0]]), ahead(b.last[worldKinds[1]]), len(b.loose), len(b.ordered))

	for _, h := range slices.Concat(b.loose, b.ordered) {
		e.num(ahead(h.need), int(h.effect.Kind), int(h.effect.Ticket), int(h.effect.Session))

		e.history(h.effect.Reply.Body.Bytes)
		if h.effect.Frame != nil {
			e.frame(h.effect.Frame)
		}
	}
}
