package paired

import (
	"slices"
	"strings"
)

const majority = 0.5

// A Comparison holds the measurements of one rollout. The zero value is empty. Only Seed, Inherit and Advance
// change it; the other methods may run concurrently.
type Comparison struct {
	entries map[string]*entry
	sorted  []*entry // by name
	stage   Stage
	users   users
	// controlHung is set once a handler has begun to hang on the old release, which suggests a shared cause.
	controlHung bool
}

// A Stage describes a rollout at the time of a sample.
type Stage struct {
	Alone   bool // the old release owns no shard
	Settled bool // the clients of this stage moved a while ago, so most have left their pages of the old release
	Last    bool // no further wait follows this one
	Overdue bool // the last wait has been extended as far as it can be
}

func (c *Comparison) entry(name string) *entry {
	if c.entries == nil {
		c.entries = map[string]*entry{}
	}

	if c.entries[name] == nil {
		c.entries[name] = newEntry(name)
		i, _ := slices.BinarySearchFunc(c.sorted, name, func(e *entry, name string) int { return strings.Compare(e.name, name) })
		c.sorted = slices.Insert(c.sorted, i, c.entries[name])
	}

	return c.entries[name]
}

// Seed supplies earlier runs of the old release as the baseline, with which the new release is compared. A shard
// keeps its present baseline unless history has more runs for it.
func (c *Comparison) Seed(history Reading) {
	for name, r := range history {
		c.entry(name).seed(r)
		c.users.add(r.Clients)
	}
}

// Baseline returns a copy of the old release's runs, which can seed another comparison.
func (c *Comparison) Baseline() Reading {
	r := Reading{}
	for name, e := range c.entries {
		r[name] = Runs{
			Shards: Shards(nil).Plus(e.byKey.baseline), Clients: Shards(nil).Plus(e.byClient.baseline),
			Lasting: e.lasting, Route: e.route, Faults: e.oldFaults,
		}
	}

	return r
}

// Served returns the names of the entry points that have had a success on the old release.
func (c *Comparison) Served() (names []string) {
	for _, e := range c.sorted {
		if e.byKey.pooled.without(failures|rejections) > 0 {
			names = append(names, e.name)
		}
	}

	return names
}

// Advance adds a sample: the runs of both releases in about a second.
func (c *Comparison) Advance(former, next Reading, stage Stage) {
	c.stage = stage

	for _, r := range [...]Reading{former, next} {
		for name := range r {
			c.entry(name)
			c.users.add(r[name].Clients)
		}
	}

	for name, e := range c.entries {
		c.controlHung = c.controlHung || (former[name].Faults.Hangs > 0 && e.oldFaults.Hangs == 0)
		e.advance(former[name], next[name], stage.Settled)
	}
}

// Totals returns the number of runs in the baseline and on the new release. A request and the turn that it causes count once,
// and probes and requests for missing paths do not count.
func (c *Comparison) Totals() (former, next float64) {
	var old, now [classes]float64

	for _, e := range c.sorted {
		old[e.class] += e.byKey.pooled.without(only(Missing))
		now[e.class] += e.byKey.total.without(only(Missing))
	}

	return slices.Max(old[:Probe]), slices.Max(now[:Probe])
}

// outage returns the worst slowdown, and the worst large rise in failures, that any handler shows on the unmoved
// shards. These suggest a failing dependency, which other handlers may share. Other entry points count only if all is
// set: they cannot excuse a handler, because the old release's routes also call the moved shards.
func (c *Comparison) outage(all bool) (worst disturbance) {
	for _, e := range c.sorted {
		if e.byKey.control.sparse() || (e.class != Handler && !all) {
			continue
		}

		d := e.byKey.control.disturbance(failures)
		worst.slowdown = max(worst.slowdown, d.slowdown)

		if d.failed >= trafficDisturbance {
			worst.failed = max(worst.failed, d.failed)
		}
	}

	return worst
}
