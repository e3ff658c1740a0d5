package paired

import (
	"slices"
	"testing"
	"time"
)

// on returns the same runs on four shards from first on.
func on(first int, c Counts) Runs {
	return Runs{Shards: append(make(Shards, first), slices.Repeat(Shards{c}, 4)...)}
}

func TestFaults(t *testing.T) {
	t.Parallel()

	none := Faults{}
	panics, hangs := Faults{Panics: 1}, Faults{Hangs: 1}
	usual := hundred(1, 0, time.Millisecond)

	for name, tt := range map[string]struct {
		baseline             Counts
		old, elsewhere, next Faults
		want                 Status
	}{
		"a new panic":                 {usual, none, panics, panics, Proven},
		"a known panic":               {usual, panics, none, panics, None},
		"a new hang":                  {usual, panics, none, hangs, Proven},
		"a known hang":                {usual, hangs, none, hangs, None},
		"a dependency hangs":          {usual, none, hangs, hangs, None},
		"the handler was always slow": {hundred(0, 0, 4*time.Second), none, none, hangs, None},
	} {
		var leader, successor Comparison

		leader.Seed(Reading{"k.h": {Shards: Shards{tt.baseline}, Faults: tt.old}})
		successor.Seed(leader.Baseline())
		successor.Advance(Reading{"k.other": {Faults: tt.elsewhere}}, Reading{"k.h": {Faults: tt.next}}, Stage{})

		if got, why := worstOf(successor.Errors(0.01, nil)); got != tt.want {
			t.Errorf("%s: status %d (%s), want %d", name, got, why, tt.want)
		}
	}
}

// byClients returns the same runs on four groups of paths and of clients.
func byClients(c Counts) Runs { return Runs{Shards: on(0, c).Shards, Clients: on(0, c).Shards} }

func TestRoutes(t *testing.T) {
	t.Parallel()

	const ms = time.Millisecond

	usual, route := hundred(0, 0, ms), Route.Name("GET /a")

	for name, tt := range map[string]struct {
		before, control, next Counts
		want                  Status
	}{
		"more failures":           {usual, usual, hundred(5, 0, ms), Proven},
		"failing clients move":    {hundred(10, 0, ms), usual, hundred(20, 0, ms), None},
		"some bad requests":       {usual, usual, hundred(0, 30, ms), Proven},
		"all requests are denied": {usual, usual, hundred(0, 100, ms), Proven},
		"another round trip":      {usual, usual, hundred(0, 0, 5*ms), None},
		"much slower":             {usual, usual, hundred(0, 0, 50*ms), Proven},
		"added":                   {nil, nil, hundred(5, 0, 50*ms), None},
		"added and broken":        {nil, nil, hundred(100, 0, ms), Proven},
		"removed":                 {usual, usual, nil, None},
	} {
		var c Comparison

		c.Seed(Reading{route: byClients(tt.before)})

		for range 30 {
			c.Advance(Reading{route: byClients(tt.control)}, Reading{route: byClients(tt.next)}, Stage{})
		}

		failures, _ := worstOf(c.Errors(0.01, nil))
		latency, _ := worstOf(c.Latency(2, Contention{}))

		if got := max(failures, latency); got != tt.want {
			t.Errorf("%s: status %d, want %d", name, got, tt.want)
		}

		if got := c.Summaries()[0]; got.Judged() == (tt.before == nil || tt.next == nil) {
			t.Errorf("%s: wrongly judged or not: %+v", name, got)
		}
	}
}

func TestFixes(t *testing.T) {
	t.Parallel()

	fine, broken := hundred(0, 0, 0), hundred(90, 0, 0)

	for name, tt := range map[string]struct {
		before, control, next Counts
		want                  bool
	}{
		"a fix":                     {broken, broken, fine, true},
		"too few runs":              {broken, broken, Counts{1}, false},
		"a partial fix":             {broken, broken, hundred(40, 0, 0), false},
		"rejections instead":        {broken, broken, hundred(0, 100, 0), false},
		"an outage has ended":       {broken, fine, fine, false},
		"healthy shards have moved": {fine, broken, fine, false},
		"a minority failed":         {hundred(30, 0, 0), hundred(30, 0, 0), fine, false},
	} {
		for _, subject := range []string{"k.h", Route.Name("/")} {
			var c Comparison

			c.Seed(Reading{subject: on(0, tt.before)})
			c.Advance(Reading{subject: on(4, tt.control)}, Reading{subject: on(0, tt.next)}, Stage{})

			if c.Fixes() != tt.want {
				t.Errorf("%s, in %s: want %v", name, subject, tt.want)
			}
		}
	}
}

func TestPanicsOfAnEntryPointThatTheOldReleaseDidNotCount(t *testing.T) {
	t.Parallel()

	served, panics := Shards{{50}}, Faults{Panics: 1}

	for name, tt := range map[string]struct {
		old  Runs
		want Status
	}{
		"it is new":      {Runs{Shards: served, Clients: served}, Proven},
		"it had no name": {Runs{Shards: served, Clients: served, Faults: panics}, None},
	} {
		var c Comparison

		c.Seed(Reading{Route.Name(Unnamed): tt.old})
		c.Advance(nil, Reading{Live.Name("room.say"): {Faults: panics}}, Stage{})

		if got, why := worstOf(c.Errors(0.01, nil)); got != tt.want {
			t.Errorf("%s: status %d (%s), want %d", name, got, why, tt.want)
		}
	}
}
