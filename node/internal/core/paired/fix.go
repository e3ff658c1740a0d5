package paired

// fixedShare is the fraction of its shards' former failures that a fix may still have.
const fixedShare = 0.2

// Fixes reports whether the old release fails most turns, or most HTTP requests, and the new one clearly does not.
func (c *Comparison) Fixes() bool { return c.fixes(false) || c.fixes(true) }

// Repaired returns a handler or route that fails most runs on the old release and clearly fewer on the new one,
// or "".
func (c *Comparison) Repaired() string {
	for _, name := range c.names {
		h := c.handlers[name]
		now := proportion{h.total.share(failed), h.total.Runs()}

		// The baseline may predate the failures, and the control may have had no runs.
		for _, former := range [...]Counts{h.pooled, h.control.sum().actual} {
			old := proportion{former.share(failed), former.Runs()}
			if old.share > majority && now.share <= fixedShare*old.share && strength(old, now, 0, fixedShare) >= 1 {
				return display(name)
			}
		}
	}

	return ""
}

func (c *Comparison) fixes(routes bool) bool {
	var control, next sample

	for _, h := range c.handlers {
		if h.route == routes {
			control.add(h.control.sum())
			next.add(h.next.sum())
		}
	}

	old := proportion{control.actual.share(failed), control.actual.Runs()}
	// Count rejections beyond a majority as failures: a release that rejects nearly every call has fixed nothing.
	now := proportion{next.actual.share(failed) + max(next.actual.share(rejected)-majority, 0), next.actual.Runs()}
	// The moved shards must have failed too. Otherwise the new release may just have received the healthy ones.
	before := proportion{next.expected.share(failed), next.actual.Runs()}

	return old.share > majority && now.share <= fixedShare*before.share &&
		strength(old, now, 0, fixedShare) >= 1 && strength(before, now, 0, 0) >= 1
}
