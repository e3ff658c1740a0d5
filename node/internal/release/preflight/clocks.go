package preflight

import (
	"context"
	"slices"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node/internal/release/answers"
)

// A handler that reads the system clock sees another time in every run, and a deadline may pass between any two of them.
// A difference therefore counts only if the new release differs from a run of the old one at an earlier time, and from one at a
// later time, and those agree. See docs/internals/answers.md#the-system-clock.
const (
	// The longest wait for the system clock that is behind. Those of a healthy cluster are at most 2 s apart.
	maxSkew = 3 * time.Second
	// The wait before the last run in the old release. It exposes a field that counts whole seconds from another
	// origin on each node, such as the uptime.
	clockPause = 1100 * time.Millisecond
	// Once a field is noise for this many processes and differs for none, the clock excuses it without further waits. A
	// single deadline that passes must not excuse all errors of a handler.
	clockEvidence = 20
)

// A clockReading holds both system clocks, in Unix nanoseconds: the target's after its replays, and this node's when their
// outcomes arrived.
type clockReading struct{ there, here int64 }

// lead returns how far the target's clock is ahead at least. It returns 0 and false if that is too much to wait for.
func (r clockReading) lead() (time.Duration, bool) {
	if d := time.Duration(r.there - r.here); d.Abs() <= maxSkew {
		return d, true
	}

	return 0, false
}

// A bracket has the outcomes of a replay that a later run in the old release is compared with.
type bracket struct {
	earlier answers.Outcome                 // of the old release
	between map[*candidate]*answers.Outcome // of the new release: one that differs from earlier in that way
}

// discountClocks discounts the differences in fields that are known to depend on the clock.
func (c *comparer) discountClocks(list []*comparedReplay) {
	for _, t := range list {
		t.discount(func(d *candidate) bool { return c.known.Finding(t.handler.name, d.NoiseField()).Clock })
	}
}

// unproven returns the replays that differ in a field for which no difference has been counted yet.
func (c *comparer) unproven(list []*comparedReplay) []*comparedReplay {
	return c.where(list, func(f *answers.Finding) bool { return f.Differs == 0 })
}

// removeClocks discounts the differences that the time of the runs explains.
func (c *comparer) removeClocks(ctx context.Context, b *batch, list []*comparedReplay) error {
	list = c.unproven(list)
	if len(list) == 0 {
		return nil
	}

	noisy := make([]int, len(list))
	for i, t := range list {
		t.Seed, noisy[i] = t.firstSeed, len(t.noisy)
	}

	if err := c.runBrackets(ctx, b, list); err != nil {
		return err
	}

	if err := c.rerunAfter(ctx, b, clockPause, c.unproven(list), (*comparedReplay).discountVarying); err != nil {
		return err
	}

	_, aligned := b.clocks.lead()

	for i, t := range list {
		for _, d := range t.noisy[noisy[i]:] {
			if !aligned || c.onlyNoise(list, t.handler, d) {
				c.add(t, d, answers.Finding{Field: d.NoiseField(), Clock: true})
			}
		}
	}

	return nil
}

// onlyNoise reports whether a field has often been noise, and differs neither in the tally nor in a list of replays.
func (c *comparer) onlyNoise(list []*comparedReplay, h *comparedHandler, d answers.Diff) bool {
	if c.known.Finding(h.name, d.NoiseField()).Noisy < clockEvidence || c.known.Finding(h.name, d.Field).Differs > 0 {
		return false
	}

	return !slices.ContainsFunc(list, func(t *comparedReplay) bool {
		return t.handler == h && slices.ContainsFunc(t.differs, func(o *candidate) bool { return o.Field == d.Field })
	})
}

// runBrackets runs replays in the old release, the new one and the old one again, in that order by their system clocks.
func (c *comparer) runBrackets(ctx context.Context, b *batch, list []*comparedReplay) error {
	err := c.rerunAfter(ctx, b, 0, list, func(t *comparedReplay, o *answers.Outcome) {
		t.discountVarying(o)
		t.bracket = &bracket{earlier: *o, between: map[*candidate]*answers.Outcome{}}
	})
	if err != nil {
		return err
	}

	lead, _ := b.clocks.lead()
	if err := b.pause(ctx, -lead); err != nil {
		return err
	}

	pending := slices.Clone(list)

	for range newRepetitions { // a real difference need not show in every run
		pending = slices.DeleteFunc(pending, func(t *comparedReplay) bool { return len(t.bracket.between) == len(t.differs) })

		outcomes, err := b.runThere(ctx, pending)
		if err != nil {
			return err
		}

		for i, t := range pending {
			t.noteBetween(&outcomes[i])
		}
	}

	lead, _ = b.clocks.lead()

	return c.rerunAfter(ctx, b, lead, list, (*comparedReplay).closeBracket)
}

// noteBetween keeps an outcome of the new release for the differences that it shows.
func (t *comparedReplay) noteBetween(there *answers.Outcome) {
	again := t.compareWith(&t.bracket.earlier, there)

	for _, d := range t.differs {
		if d.In(again) {
			t.bracket.between[d] = there
		}
	}
}

// closeBracket keeps the differences in which the new release also differs from a later outcome of the old one.
func (t *comparedReplay) closeBracket(later *answers.Outcome) {
	t.discountVarying(later)
	t.discount(func(d *candidate) bool {
		there := t.bracket.between[d]

		return there == nil || !d.In(t.compareWith(later, there))
	})

	t.bracket = nil
}

// rerunAfter waits, and then runs replays in this release.
func (c *comparer) rerunAfter(
	ctx context.Context, b *batch, wait time.Duration, list []*comparedReplay, ran func(*comparedReplay, *answers.Outcome),
) error {
	if len(list) == 0 {
		return nil
	}

	if err := b.pause(ctx, wait); err != nil {
		return err
	}

	for _, t := range list {
		o, err := c.runHere(ctx, t)
		if err != nil {
			return err
		}

		ran(t, &o)
	}

	return nil
}

// pause leaves the turn to other batches while it waits, so that their waits overlap.
func (b *batch) pause(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return nil
	}

	return b.to.idle(func() error {
		clock.Pause(ctx, d)

		return context.Cause(ctx)
	})
}
