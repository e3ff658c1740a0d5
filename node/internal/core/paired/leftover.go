package paired

// A page of the old release still asks for that release's routes and files after its client has moved. Such leftovers die away
// if the new release has replaced what they ask for. This file decides when they count against the release.

// keptDemand is the fraction of its former requests from which a replaced entry point is still in use.
const keptDemand = 0.5

// minOutdated is the excess of requests for unreplaced files from which further versions are not worth waiting for.
const minOutdated = 30

// excused selects the leftovers of an entry point that do not count now. It also selects those of them that may come to count.
func (c *Comparison) excused(e *entry) (excused, undecided selection) {
	for _, o := range [...]Outcome{Removed, Outdated} {
		if e.byKey.total.count(only(o)) == 0 {
			continue
		}

		excess, needed := c.lingering(e), float64(minEvents)

		switch {
		case o == Outdated && c.stage.Overdue:
			excess = e.unreplaced()
		case o == Outdated:
			excess, needed = e.unreplaced(), minOutdated
		case c.stage.Overdue:
			needed = minOverdue
		}

		// Open pages load files on demand, so the new versions get as much time to appear as the rollout has.
		if excess < needed || (o == Outdated && (!c.stage.Last || !c.stage.Settled)) {
			excused |= only(o)

			if excess > 0 && !c.stage.Overdue {
				undecided |= only(o)
			}
		}
	}

	return excused, undecided
}

// lingering returns the requests for a removed entry point in settled samples. If the release has added an entry point that
// works, and so may have renamed this one, it subtracts those that a falling demand leaves.
func (c *Comparison) lingering(e *entry) float64 {
	var control, settled float64

	replaced := false

	for _, other := range c.sorted {
		if other.class == e.class {
			control += other.control.without(failures | rejections)
			settled += other.settled.Total().without((failures | rejections) &^ leftovers)
			replaced = replaced || (other.added() && other.byKey.total.without(failures|rejections) > 0)
		}
	}

	requests := e.settled.Total().count(only(Removed))
	if !replaced {
		return requests
	}

	return requests - keptDemand*settled*e.control.without(failures|rejections)/max(control, 1)
}

// unreplaced returns the outdated requests for files of which the new release has served no version, less all other outdated
// requests. The versions of a file are in one group.
func (e *entry) unreplaced() (excess float64) {
	for group, settled := range e.settled {
		all := e.byKey.periods[whole].shards.at(group)

		if all.without(failures|rejections) == 0 && all.count(only(Outdated)) >= minEvents {
			excess += settled.count(only(Outdated))
		} else {
			excess -= settled.count(only(Outdated))
		}
	}

	return excess
}
