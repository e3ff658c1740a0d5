//go:build !race

package protocol

import "testing"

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
	twice := func(p *plan) { p.sessions = 2 }
	packs := func(p *plan) { p.blocks = 1 }
	odd := func(p *plan) { p.misfit = true }
	suspends := func(p *plan) { p.suspends = true }
	undone := func(p *plan) { p.bake, p.baked, p.undo, p.sessions = true, true, true, 2 }
	paired := func(p *plan) { p.pair, p.sessions = true, 2 }

	for _, p := range []plan{
		off("store a result before its reply is released", ruleStoreBeforeRelease, "o"),
		off("wait for Abort in the own log before executing", ruleAbortInOwnLog, "o"),
		with(off("Commit only when all processes are active", ruleAllActive, ""), func(p *plan) { p.atomic = false }),
		off("lease for work as owner", ruleLease, "a"),
		off("the table moves with the state, forward", ruleTableForth, ""),
		off("the table moves with the state, back", ruleTableBack, "o"),
		with(off("frames of a closed session are dropped", ruleStaleSession, "o"), twice),
		with(off("frames of an unknown session wait", ruleUnknownSession, "l"), twice),
		with(off("a shard moves without a process once the own log has that", ruleApartInOwnLog, ""), odd),
		with(off("requests for a quarantined process are not for its shard", ruleApartStaysApart, ""), odd),
		with(off("what a target gave back is not taken for the newest", ruleGivenBack, "A"), odd),
		with(log("a stream is resumed without a gap", "l"), func(p *plan) { p.requests[1], p.atomic = 1, false }),
		with(log("a record is activated with all pieces before it", "n"), func(p *plan) { p.large, p.atomic = true, false }),
		with(off("a block cuts over only what has not run since", ruleBlockUnchanged, ""), packs),
		with(off("Commit waits until the target has taken each block", ruleBlockTaken, ""), packs),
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
		with(off("a mirror is in sync when it has every process", ruleAllActive, ""), paired),
		with(off("the table comes with a pairing", ruleTableForth, "A"), paired),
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
