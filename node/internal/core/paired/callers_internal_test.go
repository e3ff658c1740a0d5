package paired

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// rareRoute runs a rollout with the default stages for a route that one of 60 clients calls every eight seconds. The new release
// rejects a share of them, and each rejected client tries once more.
func rareRoute(seed uint64, rejects float64) (worst Status) {
	var c Comparison

	random, name := rand.New(rand.NewPCG(seed, 1)), Route.Name("POST /photo")

	c.Seed(Reading{Route.Name("GET /"): {Shards: Shards{{ClientGroups}}, Clients: slices.Repeat(Shards{{1}}, ClientGroups)}})

	for second := -90; second <= 300; second++ {
		former, next := NewCounter(), NewCounter()
		percent := [...]uint64{5, 50, 100}[min(max(second, 0)/60, 2)]

		switch client := random.Uint64N(60) * 37 % ClientGroups; {
		case random.IntN(8) > 0:
		case second < 0 || client >= percent:
			former.Request(0, client, Succeeded, nil)
		case random.Float64() < rejects:
			next.Request(0, client, Rejected, nil)
			next.Request(0, client, Rejected, nil)
		default:
			next.Request(0, client, Succeeded, nil)
		}

		c.Advance(Reading{name: former.Read()}, Reading{name: next.Read()}, Stage{Alone: percent == 100, Last: percent == 100, Overdue: second == 300})

		worst = c.Errors(0.01, nil).Worst().Status
		if worst >= Proven || (second >= 180 && worst == None) {
			break
		}
	}

	return worst
}

func TestARareRouteThatRejectsMostClients(t *testing.T) {
	t.Parallel()

	const rollouts, least = 100, 97

	stopped := 0

	for seed := range uint64(rollouts) {
		if rareRoute(seed, 0.7) >= Proven {
			stopped++
		}
	}

	if stopped < least {
		t.Errorf("%d of %d releases were stopped, want %d", stopped, rollouts, least)
	}
}
