package paired

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue/internal/text/phrase"
)

// A Summary describes an entry point on both releases. It is part of the wire format.
type Summary struct {
	Name string   `msgpack:"p"`
	Old  Requests `msgpack:"o"` // the baseline
	New  Requests `msgpack:"n"`
	// Control holds the runs on the old release since the rollout began. The sum of a route has none.
	Control *Requests `msgpack:"c,omitempty"`
}

// Requests summarizes an entry point on one release. It is part of the wire format.
type Requests struct {
	Count    uint64        `msgpack:"c"`
	Failed   uint64        `msgpack:"f"`
	Rejected uint64        `msgpack:"r"`
	P90      time.Duration `msgpack:"p"` // an upper bound, for the successful requests; 0 without any
	Unusual  uint64        `msgpack:"u,omitempty"`
	Excused  uint64        `msgpack:"x,omitempty"` // the rejected requests that came from pages of the old release
}

func (r Requests) succeeded() uint64 { return r.Count - min(r.Failed+r.Rejected+r.Unusual, r.Count) }

// Judged reports whether the entry point has had enough runs to show that it had stopped working.
func (s *Summary) Judged() bool {
	return s.Old.Count-min(s.Old.Rejected, s.Old.Count) >= minStreak && s.New.Count >= minStreak+s.New.Excused
}

// Summaries returns all entry points, sorted by name.
func (c *Comparison) Summaries() []Summary {
	list := make([]Summary, len(c.sorted))

	for i, e := range c.sorted {
		forms := e.unusual()
		excused, _ := c.excused(e)

		list[i] = Summary{e.name, summarize(e.byKey.pooled, forms), summarize(e.seen(), forms), new(summarize(e.control, forms))}
		list[i].New.Excused = uint64(e.byKey.total.count(excused))
	}

	return list
}

// Routes returns the requests of each HTTP route, including its RPCs and probes. They are named and sorted by pattern.
func (c *Comparison) Routes() (list []Summary) {
	type sum struct {
		former, next Counts
		unusual      selection
	}

	sums := map[string]sum{}

	for _, e := range c.sorted {
		if e.class == Handler || e.class == Live {
			continue
		}

		_, pattern := ParseName(e.name)
		if e.class == RPC {
			pattern = cmp.Or(e.route, Unnamed)
		}

		s := sums[pattern]
		sums[pattern] = sum{s.former.plus(e.byKey.pooled, 1), s.next.plus(e.seen(), 1), s.unusual | e.unusual()}
	}

	for _, pattern := range slices.Sorted(maps.Keys(sums)) {
		s := sums[pattern]
		list = append(list, Summary{Name: pattern, Old: summarize(s.former, s.unusual), New: summarize(s.next, s.unusual)})
	}

	return list
}

// Inherit takes over what another node has seen of the new release, so that a change of the evaluating node hides no failure.
func (c *Comparison) Inherit(s *Summary) {
	r := s.New
	rejected := float64(r.Rejected+r.Unusual) - float64(r.Excused)

	e := c.entry(s.Name)
	own := e.byKey.total
	successes := max(float64(r.succeeded())-own.without(e.unsuccessful()), 0)
	failed := max(float64(r.Failed)-own.count(failures), 0)
	rejected = max(rejected-own.count(e.unsuccessful()&^failures), 0)

	e.inherited = Counts{runs: successes + failed + rejected, Failed: failed, Rejected: rejected}
}

func summarize(c Counts, unusual selection) Requests {
	r := Requests{
		Count: uint64(c.Runs()), Failed: uint64(c.count(failures)), Rejected: uint64(c.count(rejections)),
		Unusual: uint64(c.count(unusual)),
	}

	if timed := c.without(failures | rejections); timed > 0 {
		i := 0
		for c.count(over(i)) > slowRouteShare*timed {
			i++
		}

		r.P90 = edge(i)
	}

	return r
}

// Coverage says how many entry points of each class were judged, as in "2 of 4 handlers, 3 of 8 routes". It leaves out probes.
func Coverage(list []Summary) (text string, judged int) {
	var (
		all, enough [classes]int
		parts       []string
	)

	for i := range list {
		class, _ := ParseName(list[i].Name)
		all[class]++

		if list[i].Judged() {
			enough[class]++
		}
	}

	for class := range Probe {
		if words := wording[class]; all[class] > 0 {
			parts = append(parts, fmt.Sprint(enough[class], " of ", phrase.Plural(uint64(all[class]), words.one, words.many)))
			judged += enough[class]
		}
	}

	return strings.Join(parts, ", "), judged
}
