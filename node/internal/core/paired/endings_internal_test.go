package paired

import (
	"math"
	"math/rand/v2"
	"testing"
)

// rollsBack simulates the stages of a default rollout in which the moved shards end factor times as many processes. Some seeds
// have keys that end again and again, and bursts that affect all shards.
func rollsBack(seed uint64, factor float64) bool {
	const shards, stage = 256, 60

	r := rand.New(rand.NewPCG(seed, 0))
	rate, hot := math.Pow(10, 2*r.Float64()-0.5), map[int]float64{}

	for range r.IntN(2) * r.IntN(12) {
		hot[r.IntN(shards)] = 10 * r.Float64()
	}

	var c Endings

	history, burst := Reading{}, r.IntN(4*stage)

	for second := range 3 * stage {
		moved, sides := make([]bool, shards), map[bool]Shards{false: make(Shards, shards), true: make(Shards, shards)}

		for shard := range shards {
			moved[shard] = shard < [...]int{0, shards / 20, shards / 2}[second/stage]

			mean := rate / shards
			if second/5 == burst/5 {
				mean *= 50
			}

			if moved[shard] {
				mean *= factor
			}

			n := 0.0
			for sum := r.ExpFloat64(); sum < mean+hot[shard]; sum += r.ExpFloat64() {
				n++
			}

			sides[moved[shard]][shard] = Counts{n}
		}

		if second < stage {
			history.AddIncrease(nil, Reading{"k": {Shards: sides[false]}})
		}

		c.Advance(history, Reading{"k": {Shards: sides[false]}}, Reading{"k": {Shards: sides[true]}}, moved)

		if len(c.Findings(nil)) > 0 {
			return true
		}
	}

	return false
}

func TestRatesOfEndings(t *testing.T) {
	t.Parallel()

	for factor, want := range map[float64]struct{ seeds, least, most int }{1: {300, 0, 0}, 2: {100, 0, 1}, 20: {100, 75, 100}} {
		got := 0

		for seed := range uint64(want.seeds) {
			if rollsBack(seed, factor) {
				got++
			}
		}

		t.Logf("%v times the ends: %d of %d rolled back", factor, got, want.seeds)

		if got < want.least || got > want.most {
			t.Errorf("want %d to %d", want.least, want.most)
		}
	}
}
