package paired

import (
	"fmt"
	"maps"
	"slices"

	"github.com/segue-cluster/segue/internal/text/phrase"
)

// endFactor is how many times as many processes the handlers of a moved shard may end as those of the control.
const endFactor = 3

// EndsName returns the name under which a kind fails the gate if its handlers end too many processes.
func EndsName(kind string) string { return kind + " (ended)" }

// ExpiryName returns the name under which a kind fails the gate if its processes expire too early.
func ExpiryName(kind string) string { return kind + " (expiry)" }

// Endings compares how many processes of each kind two releases end. The zero value is empty.
//
// Many processes may rightly end at one time, so the baseline proves nothing. The moved shards are compared only with the
// control, in the same seconds.
type Endings struct {
	// Early counts by kind the expiries that the new release has put off, because the old one would have made them much later.
	Early map[string]uint64

	kinds map[string]*ends
}

// ends sums the samples in which a kind had a control.
type ends struct {
	next    Shards
	control float64
	// The ends expected on the moved shards if the releases are equal, and if the new one exceeds the old by endFactor.
	ifEqual, atLimit float64
}

// Advance adds a sample: the ends of both releases in the same second, as runs by kind. The history has the old release's
// earlier ones, and moved tells for each shard whether the new release may have run it.
func (c *Endings) Advance(history, former, next Reading, moved []bool) {
	if !slices.Contains(moved, true) || !slices.Contains(moved, false) {
		return
	}

	if c.kinds == nil {
		c.kinds = map[string]*ends{}
	}

	for name, control := range former {
		if c.kinds[name] == nil {
			c.kinds[name] = &ends{}
		}

		e, share := c.kinds[name], expectedShare(history[name].Shards, moved)
		unmoved := control.Shards.Total().Runs()
		all := unmoved + next[name].Shards.Total().Runs()

		e.next, e.control = e.next.Plus(next[name].Shards), e.control+unmoved
		e.ifEqual += all * share
		e.atLimit += all * endFactor * share / (endFactor*share + 1 - share)
	}
}

// expectedShare returns the part of all ends that is due to the moved shards: by their number, or by their history if that is more.
func expectedShare(history Shards, moved []bool) float64 {
	var shards, ended float64

	for shard, isMoved := range moved {
		if isMoved {
			shards, ended = shards+1, ended+history.at(shard).Runs()
		}
	}

	all := float64(len(moved))

	return max(shards/all, (shards+ended)/(all+history.Total().Runs()))
}

// excessive reports whether the moved shards exceed the limit even without their worst ones, where one key may end again and again.
func (e *ends) excessive() bool {
	counts := make([]float64, len(e.next))
	for shard, c := range e.next {
		counts[shard] = c.Runs()
	}

	slices.Sort(counts)

	var moved float64
	for _, n := range counts[:max(len(counts)-maxOutliers, 0)] {
		moved += n
	}

	if moved < minEvents {
		return false
	}

	const exact = 1e9 // the size of a sample without any error

	all := e.next.Total().Runs() + e.control
	seen := proportion{moved / (moved + e.control), moved + e.control}

	return strength(seen, proportion{e.ifEqual / all, exact}, 0, (e.atLimit-e.ifEqual)/all) >= 1
}

// Findings returns the kinds of which the new release ends far more processes than the old one, unless it intends to.
func (c *Endings) Findings(waivers Waivers) (list Findings) {
	add := func(name, why string) {
		if waivers.Of(name) == NoWaiver {
			list = append(list, Finding{Name: name, Status: Proven, Cause: Rejections, Why: name + ": " + why})
		}
	}

	for _, name := range slices.Sorted(maps.Keys(c.Early)) {
		if n := c.Early[name]; n >= minEvents {
			add(ExpiryName(name), fmt.Sprintf("the new release would expire %s processes that the old one keeps", phrase.Count(n)))
		}
	}

	for _, name := range slices.Sorted(maps.Keys(c.kinds)) {
		if e := c.kinds[name]; e.excessive() {
			add(EndsName(name), fmt.Sprintf("handlers ended %s processes on the new release, against %s on the shards of the old",
				phrase.Count(uint64(e.next.Total().Runs())), phrase.Count(uint64(e.control))))
		}
	}

	return list
}
