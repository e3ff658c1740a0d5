package preflight

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/segue-cluster/segue/node/internal/release/answers"
)

// Two releases' outcomes of a replay may differ by noise, such as random numbers, map order or the clock, so a
// replay that differs is repeated. The difference counts if the new release shows it again in at least half of
// newRepetitions runs, and the old release in none of oldRepetitions. Between equal releases, a random difference
// passes both tests less than once in 10^8 replays, whatever its probability. See docs/internals/answers.md#noise.
const (
	newRepetitions = 8
	oldRepetitions = 200
	// The time that one request to an owner may spend on repetitions beyond newRepetitions.
	repetitionTime = 5 * time.Second
)

// A candidate is a difference that may yet turn out to be noise.
type candidate struct {
	answers.Diff

	misses int // repetitions in the new release that did not show the difference
}

// removeNoise repeats the replays that differ, with other random numbers. It takes a few at a time,
// because a field that has differed often enough needs no more repetitions.
func (c *comparer) removeNoise(ctx context.Context, b *batch, list []*comparedReplay) error {
	const atOnce = 16

	for some := range slices.Chunk(c.where(list, func(*answers.Finding) bool { return true }), atOnce) {
		c.discountClocks(some)

		if err := c.repeatBoth(ctx, b, some); err != nil {
			return err
		}

		c.discountClocks(list) // another batch may have found one during the requests

		if err := c.confirm(ctx, some); err != nil {
			return err
		}
	}

	if err := c.removeClocks(ctx, b, list); err != nil {
		return err
	}

	// The clock may have explained the difference for which others skipped their repetitions.
	clear(c.confirmed)
	defer clear(c.confirmed) // [comparer.count] is about to add these differences to the tally

	return c.confirm(ctx, list)
}

func (c *comparer) repeatBoth(ctx context.Context, b *batch, list []*comparedReplay) error {
	doubtful := func(f *answers.Finding) bool { return !f.Established(c.confirmed[fieldOf{f.Handler, f.Field}]) }

	for range newRepetitions {
		for _, t := range c.where(list, doubtful) {
			if err := c.repeatHere(ctx, t); err != nil {
				return err
			}
		}

		list = c.where(list, doubtful)

		outcomes, err := b.runThere(ctx, list)
		if err != nil {
			return err
		}

		for i, t := range list {
			t.repeated(&outcomes[i])
		}
	}

	return nil
}

// repeated compares a further outcome of the new release, and discounts the differences that rarely recur.
func (t *comparedReplay) repeated(o *answers.Outcome) {
	if o.Skipped != "" || o.Error != t.here.Error {
		return
	}

	again := t.compare(o)
	for _, d := range t.differs {
		if !d.In(again) {
			d.misses++
		}
	}

	t.discount(func(d *candidate) bool { return d.misses > newRepetitions/2 })
}

// fieldOf names a field of a handler.
type fieldOf struct{ handler, field string }

// confirm repeats replays in the old release, up to oldRepetitions times. Once a difference in a field has survived
// those repetitions, further differences in that field skip them.
func (c *comparer) confirm(ctx context.Context, list []*comparedReplay) error {
	first := func(f *answers.Finding) bool { return f.Differs+c.confirmed[fieldOf{f.Handler, f.Field}] == 0 }

	for _, t := range list {
		for t.repetitions < oldRepetitions && c.repeating < repetitionTime && c.doubts(t, first) {
			began := time.Now()

			if err := c.repeatHere(ctx, t); err != nil {
				return err
			}

			c.repeating += time.Since(began)
		}

		for _, d := range t.differs {
			c.confirmed[fieldOf{t.handler.name, d.Field}]++
		}
	}

	return nil
}

// doubts reports whether a replay differs in a field for which doubt returns true.
func (c *comparer) doubts(t *comparedReplay, doubt func(*answers.Finding) bool) bool {
	return slices.ContainsFunc(t.differs, func(d *candidate) bool { return doubt(c.known.Finding(t.handler.name, d.Field)) })
}

// where returns the replays for which [comparer.doubts] is true.
func (c *comparer) where(list []*comparedReplay, doubt func(*answers.Finding) bool) []*comparedReplay {
	return slices.DeleteFunc(slices.Clone(list), func(t *comparedReplay) bool { return !c.doubts(t, doubt) })
}

// repeatHere runs a replay again in this release, with other random numbers. It discounts the differences in those fields
// that also vary between this run and the first.
func (c *comparer) repeatHere(ctx context.Context, t *comparedReplay) error {
	t.Seed = rand.Uint64()
	t.repetitions++

	o, err := c.runHere(ctx, t)
	if err == nil {
		t.discountVarying(&o)
	}

	return err
}

// discountVarying discounts the differences that a further outcome of this release shows too.
func (t *comparedReplay) discountVarying(o *answers.Outcome) {
	varies := t.compare(o)
	t.discount(func(d *candidate) bool { return d.In(varies) })
}

// discount reclassifies as noise the differences for which noise returns true.
func (t *comparedReplay) discount(noise func(*candidate) bool) {
	t.differs = slices.DeleteFunc(t.differs, func(d *candidate) bool {
		is := noise(d)
		if is {
			t.noisy = append(t.noisy, d.Diff)
		}

		return is
	})
}
