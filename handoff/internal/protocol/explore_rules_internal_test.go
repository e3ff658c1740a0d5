//go:build explore && !race

package protocol

import (
	"testing"

	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// docs/internals/verification.md: without any one of its rules
// the search finds a violation. Each is turned off in the smallest configuration in
// which it is missed. The race detector would find nothing here that it does not
// find in the other searches.
func TestExploreWithoutARule(t *testing.T) {
	with := func(p plan, f func(*plan)) plan {
		f(&p)

		return p
	}

	log := func(name, faults string) plan {
		return plan{
			name: name, processes: 1, requests: [2]int{1, 0}, faults: len(faults), kinds: faults, sessions: 1, atomic: true, sabotage: name,
		}
	}
	off := func(name string, r rule, faults string) plan {
		return with(log(name, faults), func(p *plan) { p.off, p.sabotage = r, "" })
	}
	mutant := func(name string, m mutation, faults string) plan {
		return with(off(name, 0, faults), func(p *plan) { p.mutate = m })
	}
	eager := func(p *plan) { p.mutate = commitEarly }
	twice := func(p *plan) { p.sessions = 2 }
	packs := func(p *plan) { p.blocks = 1 }
	odd := func(p *plan) { p.misfit = true }
	suspends := func(p *plan) { p.suspends = true }
	undone := func(p *plan) {
		p.bake = true
		p.baked = true
		p.undo = true
		p.sessions = 2
	}
	paired := func(p *plan) { p.pair, p.sessions = true, 2 }

	for _, p := range []plan{
		off("store a result before its reply is released", ruleStoreBeforeRelease, "o"),
		mutant("wait for Abort in the own log before executing", takeBackEarly, "o"),
		with(with(off("Commit only when all processes are active", ruleAllActive, ""), eager), func(p *plan) { p.atomic = false }),
		off("a request that has run is answered from the table", ruleDeduplicate, ""),
		off("lease for work as owner", ruleLease, "a"),
		mutant("the table moves with the state, forward", flipWithoutTable, ""),
		mutant("the table moves with the state, back", resultWithoutClient, "o"),
		with(off("frames of a closed session are dropped", ruleStaleSession, "o"), twice),
		with(off("frames of an unknown session wait", ruleUnknownSession, "l"), twice),
		with(mutant("a shard moves without a process once the own log has that", commitBeforeQuarantine, ""), odd),
		with(off("requests for a quarantined process are not for its shard", ruleApartStaysApart, ""), odd),
		with(off("what a target gave back is not taken for the newest", ruleGivenBack, "A"), odd),
		with(log("a stream is resumed without a gap", "l"), func(p *plan) { p.requests[1], p.atomic = 1, false }),
		with(log("a record is activated with all pieces before it", "n"), func(p *plan) { p.large, p.atomic = true, false }),
		with(off("a block cuts over only what has not run since", ruleBlockUnchanged, ""), packs),
		with(mutant("Commit waits until the target has taken each block", commitBeforeTaken, ""), packs),
		with(with(off("a block pairs only what has not run since", ruleBlockUnchanged, ""), packs), paired),
		with(with(off("Commit waits for the comparison", ruleCompared, ""), packs), dropsMember),
		with(with(with(off("a pairing waits for the comparison", ruleCompared, ""), packs), paired), dropsMember),
		log("fence before recover", "a"),
		log("lease expiry before fence", "a"),
		log("abort refused after the fence of its source", "Ao"),
		log("commit refused after the fence of its target", "B"),
		with(off("commit only by a node that knows all processes", ruleWhole, "A"), func(p *plan) { p.processes = 2 }),
		with(off("store an update before it is confirmed", ruleStoreBeforeConfirm, ""), undone),
		with(off("a reply waits for the mirror", ruleConfirmBeforeRelease, ""), undone),
		with(with(off("a reply to a read waits for the mirror", ruleReadsWait, ""), undone), func(p *plan) { p.requests[1], p.reads = 1, true }),
		with(off("wait for OutOfSync in the own log before an unconfirmed release", ruleMirrorInOwnLog, "s"), undone),
		with(off("a process is swapped back when the mirror has its state", ruleSwapConfirmed, ""), undone),
		with(with(log("lease ended before suspend", "b"), undone), suspends),
		with(with(log("resume in the own log before a lease", "b"), undone), suspends),
		with(log("abort refused while its source is suspended", "Aao"), suspends),
		with(with(log("out of sync refused while the owner is suspended", "Bs"), undone), suspends),
		with(log("commit refused while its target is suspended", "B"), suspends),
		with(log("only a mirror takes over from a suspended owner", "a"), suspends),
		with(log("recover only to a mirror in sync", "sB"), undone),
		with(log("abort of a session back ends the mirror", "oB"), undone),
		with(off("what was sent is mirrored before the pairing is complete", rulePairFollows, ""), paired),
		with(with(off("a mirror is in sync when it has every process", ruleAllActive, ""), eager), paired),
		with(mutant("the table comes with a pairing", flipWithoutTable, "A"), paired),
		with(off("a pairing is stored with every update before it is confirmed", ruleStoreBeforeConfirm, ""), paired),
	} {
		t.Run(p.name, func(t *testing.T) {
			res := explore(&p, smallBounds)
			if res.violation == "" {
				t.Errorf("without %q nothing was found: %s", p.name, res)
			}

			t.Logf("%d process(es), clients %d+%d, %d fault(s) of %q, %d session(s), the host's work at once: %t: %s",
				p.processes, p.requests[0], p.requests[1], p.faults, p.kinds, p.sessions, p.atomic, res)
		})
	}
}

func TestExploreDurableWithoutARule(t *testing.T) {
	const local, shared = ownership.StorageLocal, ownership.StorageShared

	for _, p := range []plan{
		{name: "a reply waits for the sync", storage: local, off: ruleSyncBeforeRelease},
		{name: "Commit waits for the target's disk", storage: local, off: ruleStoredBeforeCommit},
		{name: "the members of a block are stored", storage: local, blocks: 1, mutate: takeUnstored},
		{name: "a former owner releases no result", storage: shared, off: ruleOwnerStores},
		{name: "handoffs are aborted before their source is fenced", storage: local, kinds: "A"},
		{name: "the store refuses a stale token", storage: shared, requests: [2]int{2, 0}},
	} {
		t.Run(p.name, func(t *testing.T) {
			p.processes = 1
			p.sessions = 1
			p.faults = len(p.kinds)
			p.atomic = true
			p.sabotage = p.name
			p.requests[0] = max(p.requests[0], 1)

			if res := explore(&p, smallBounds); res.violation == "" {
				t.Errorf("nothing was found: %s", res)
			} else {
				t.Log(res)
			}
		})
	}
}

func TestExploreStandbyWithoutARule(t *testing.T) {
	exploreTrios(t,
		trioPlan{off: ruleStandbyConfirms, writes: 1, faults: 1, kinds: "A"},
		trioPlan{mutate: switchUnconfirmed, faults: 1, kinds: "A"},
		trioPlan{off: ruleSyncBeforeRelease, storage: ownership.StorageLocal, writes: 1},
		trioPlan{off: ruleBlockUnchanged, writes: 1, blocks: true},
		trioPlan{off: ruleOpenConfirmed, faults: 1, kinds: "d"},
	)
}

func sends(e *Effect, k frame.FrameKind) bool { return e.Kind == EffectSend && e.Frame.Kind == k }

func takeBackEarly(r *Replica, e Effect, out *Effects) {
	for _, p := range r.sorted() {
		if e.Kind == EffectAbort && p.mode == Delegated {
			p.takeBack(false, out)
		}
	}
}

// commitEarly needs ruleAllActive to be off.
func commitEarly(r *Replica, e Effect, out *Effects) {
	if sends(&e, frame.KindFlip) {
		r.propose(out)
	}
}

func commitBeforeQuarantine(r *Replica, e Effect, out *Effects) {
	if e.Kind == EffectQuarantine {
		r.source.local--
		r.propose(out)
	}
}

func commitBeforeTaken(r *Replica, e Effect, out *Effects) {
	if sends(&e, frame.KindTake) {
		r.takenAtTarget(e.Frame, Moment{}, out)
	}
}

func takeUnstored(r *Replica, e Effect, _ *Effects) {
	if sends(&e, frame.KindTaken) {
		r.disk.writes = nil
	}
}

func flipWithoutTable(_ *Replica, e Effect, _ *Effects) {
	if sends(&e, frame.KindFlip) {
		e.Frame.Table = record.Table{}
	}
}

func resultWithoutClient(_ *Replica, e Effect, _ *Effects) {
	if sends(&e, frame.KindResult) {
		e.Frame.Request = record.Request{}
	}
}

func switchUnconfirmed(r *Replica, e Effect, out *Effects) {
	if sends(&e, frame.KindClose) && r.role == Committing {
		r.advanceSwitch(out)
	}
}
