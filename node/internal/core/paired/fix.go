package paired

import "slices"

// fixedShare is the fraction of its shards' former failures that a fix may still have.
const fixedShare = 0.2

// Fixes reports whether the old release fails most runs of a class of entry points, and the new one clearly does not.
func (c *Comparison) Fixes() bool {
	return slices.ContainsFunc([]Class{Handler, Route, RPC, Live}, c.fixes)
}

// Broken reports whether the old release fails most of its recent runs of a class of entry points.
func (c *Comparison) Broken(class Class) bool {
	var control sample

	for _, e := range c.sorted {
		if e.class == class {
			control.add(e.byKey.control.sum())
		}
	}

	return control.actual.share(failures) > majority && control.actual.count(failures) >= minEvents
}

// Repaired returns an entry point that fails most runs on the old release and clearly fewer on the new one,
// or "".
func (c *Comparison) Repaired() string {
	for _, e := range c.sorted {
		h := &e.byKey
		now := proportion{h.total.share(failures), h.total.Runs()}

		// The baseline may predate the failures, and the control may have had no runs.
		for _, former := range [...]Counts{h.pooled, h.control.sum().actual} {
			old := proportion{former.share(failures), former.Runs()}
			if old.share > majority && now.share <= fixedShare*old.share && strength(old, now, 0, fixedShare) >= 1 {
				return Display(e.name)
			}
		}
	}

	return ""
}

func (c *Comparison) fixes(class Class) bool {
	var control, next sample

	for _, e := range c.sorted {
		if h := &e.byKey; e.class == class {
			control.add(h.control.sum())
			next.add(h.next.sum())
		}
	}

	old := proportion{control.actual.share(failures), control.actual.Runs()}
	// Count rejections beyond a majority as failures: a release that rejects nearly every call has fixed nothing.
	now := proportion{next.actual.share(failures) + max(next.actual.share(rejections)-majority, 0), next.actual.Runs()}
	// The moved shards must have failed too. Otherwise the new release may just have received the healthy ones.
	before := proportion{next.expected.share(failures), next.actual.Runs()}

	return old.share > majority && now.share <= fixedShare*before.share &&
		strength(old, now, 0, fixedShare) >= 1 && strength(before, now, 0, 0) >= 1
}
