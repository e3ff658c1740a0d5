package protocol

import (
	"cmp"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/shard/coverage"
)

// A summary is a cheap test of whether the stored coverage is current. It omits the coverage's lists of names, so code
// that changes those lists must reset the summary.
type summary struct {
	written, counted bool
	keys             coverage.Census
}

// cover adds the coverage, if it has changed, to the writes of an event, so that both are stored atomically. It writes
// nothing during a load, which is checked against the stored coverage.
func (r *Replica) cover() {
	if !r.persists() || !r.cfg.Storage.Covers || r.role == Idle || r.role == Forwarding || r.disk.loading != 0 {
		return
	}

	// The stored coverage includes the census only while the store has every process.
	now := summary{written: true, counted: r.disk.complete && r.disk.movable() && len(r.disk.unstored) == 0}
	if now.counted {
		now.keys = r.census
	}

	if now == r.disk.covered {
		return
	}

	if p := r.procs[r.disk.apart]; r.cfg.Apart && (!now.counted || (p != nil && (p.work == workLoad || p.work == workActivate))) {
		return
	}

	c := &coverage.Coverage{Keys: now.keys, Lacks: r.apartNames(), Lost: r.losses.names()}
	if r.role == Mirroring && r.target.whole { // its log may not show yet that the rest of the roster is quarantined
		c.Lacks = r.stated().Lacks
	}

	c.Index = r.currentAt()
	r.disk.covered = now
	r.write(Write{Op: WriteCoverage, Process: r.disk.apart, Coverage: c})
}

// found returns what a load has found, in the terms of the stored coverage.
func (l *Loaded) found() (found coverage.Found) {
	note := func(addr segue.Address, exists bool) {
		if lacks := l.Coverage.Lacks; len(lacks) > 0 && slices.Contains(lacks, addr.String()) {
			found.Present = append(found.Present, addr.String())
		} else if exists {
			found.Keys.Add(addr)
		}
	}

	for i := range l.Processes {
		note(l.Processes[i].Process, !l.Processes[i].Ended)
	}

	for _, addr := range l.Skipped { // each is admitted by itself
		note(addr, true)
	}

	return found
}

// judgeLoaded judges a shard that was read from the store. The damaged processes are already marked.
func (r *Replica) judgeLoaded(l *Loaded, damaged []string) coverage.Verdict {
	if r.disk.current { // the copy in memory has every process
		return r.judge(&coverage.Coverage{Lost: damaged}, coverage.Found{})
	}

	stated, found := l.Coverage, l.found()
	stated.Lost = slices.Concat(stated.Lost, damaged)

	if l.Marker != MarkerComplete { // an incomplete store cannot supply the processes that are missing from memory
		stated.Lacks, stated.Unlisted = slices.Concat(stated.Lacks, r.admission.deferred.Missing), r.admission.deferred.Unlisted
	}

	stated.Lacks = slices.DeleteFunc(slices.Clone(stated.Lacks), func(name string) bool {
		addr, err := segue.ParseAddress(name)

		return err == nil && r.Knows(addr)
	})

	switch {
	case l.Rewound:
		stated.Unlisted = coverage.Rewound
	case l.Marker == MarkerIncomplete && !r.cameWithLoss():
		stated.Unlisted = cmp.Or(stated.Unlisted, coverage.NotStored)
	case l.Unsynced:
		stated.Lost = append(stated.Lost, coverage.AsyncWrites(r.cfg.Storage.Bound.String()))
	}

	return r.judge(&stated, found)
}
