package protocol

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/shard/coverage"
)

// coverageFor returns the stored coverage for the load of a quarantined process, or of the shard for the zero address.
func (d *disk) coverageFor(addr segue.Address) (c coverage.Coverage) {
	if addr != (segue.Address{}) {
		c.Lacks = []string{addr.String()}
	} else if d.coverage != nil {
		c = *d.coverage
	}

	for i, ended := range d.ended {
		c.Lacks = slices.DeleteFunc(slices.Clone(c.Lacks), func(name string) bool { return ended && name == worldKinds[i].String() })
	}

	return c
}

// checkCovered checks invariant D4: after a power cut, the stored copy of the owner in the Raft log would pass admission.
func (w *world) checkCovered() {
	var (
		log   coverage.Log
		apart []segue.Address
	)

	t := w.top()

	admit := func(owner segue.NodeID, addr segue.Address, log coverage.Log, skipped []segue.Address) {
		x := int(owner[0]) - 1
		l := Loaded{Processes: w.storedIn(w.disk(x), addr)}
		w.cover(&l, w.disk(x), addr, skipped)

		if v := coverage.Admit(log, &l.Coverage, l.found()); v.Outcome != coverage.Serve && !w.repairing(x) {
			w.fail("D4: the owner %s would report the loss of %q", nodeName(x), v.Names())
		}
	}

	for _, q := range t.Quarantined {
		if addr, err := segue.ParseAddress(q.Process); err == nil {
			admit(q.Shard.Owner, addr, coverage.Log{}, nil)
			log.Quarantined, apart = append(log.Quarantined, q.Process), append(apart, addr)
		}
	}

	admit(t.Shards[0].Owner, segue.Address{}, log, apart)

	for x := range 2 {
		for _, r := range w.replicas(x) {
			if names := r.losses.names(); len(names) > 0 {
				w.fail("D4: %s reports the loss of %q", nodeName(x), names)
			}
		}
	}
}

// cover completes a load from a store that keeps coverage.
func (w *world) cover(l *Loaded, d *disk, addr segue.Address, skipped []segue.Address) {
	if w.plan.covers {
		l.Coverage, l.Skipped = d.coverageFor(addr), skipped
		l.Processes = slices.DeleteFunc(l.Processes, func(s Stored) bool { return slices.Contains(skipped, s.Process) })
	}
}

func (e *encoder) storedCoverage(d *disk) {
	e.coverage(d.coverage)
	e.flags(d.ended[:]...)
}

func (e *encoder) coverage(c *coverage.Coverage) {
	e.flags(c == nil)

	if c == nil {
		return
	}

	e.num(c.Keys.Count, int(c.Keys.Sum%251), len(c.Lacks), len(c.Lost), len(c.Rejected), len(c.Unlisted))
	e.flags(c.Unrostered)

	for _, name := range slices.Concat(c.Lacks, c.Lost, c.Rejected) {
		e.b = append(e.b, name...)
	}
}
