package fitness_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/fitness"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A world describes nodes with the letters from a on. Times are in milliseconds, and 1 unless listed.
type world struct {
	nodes              int
	delay, sync, trips times
	best               int    // the shortest round trip of every link
	zones, machines    string // one letter for each node
	backlogged, silent string
	diskless           string
	moving             bool
}

// times holds one steady time, or two quartiles, by the nodes to which they apply. The key "" matches all.
type times map[string][]int

func (ts times) of(keys ...string) *fitness.Spread {
	for _, key := range append(keys, "") {
		if ms := ts[key]; ms != nil {
			return &fitness.Spread{Low: time.Duration(ms[0]) * time.Millisecond, High: time.Duration(ms[len(ms)-1]) * time.Millisecond}
		}
	}

	return &fitness.Spread{Low: time.Millisecond, High: time.Millisecond}
}

func (w world) judge(previous []fitness.Finding) []fitness.Finding {
	s := fitness.Survey{Table: layout(cmp.Or(w.machines, "abcdefghijklmnop"[:w.nodes])), Readings: map[segue.NodeID]fitness.Reading{}, Moving: w.moving, Previous: previous}
	names := strings.Split("abcdefghijklmnop"[:w.nodes], "")

	for i, a := range names {
		r := fitness.Reading{Delay: w.delay.of(a), Backlogged: strings.Contains(w.backlogged, a)}
		if !strings.Contains(w.diskless, a) {
			r.Sync = w.sync.of(a)
		}

		if w.zones != "" {
			r.Zone = w.zones[i : i+1]
		}

		for _, b := range names {
			if a != b {
				best := time.Duration(w.best) * time.Millisecond
				r.Trips = append(r.Trips, fitness.Trip{To: segue.NodeID{b[0]}, Time: *w.trips.of(a+b, b+a, a, b), Best: best})
			}
		}

		if !strings.Contains(w.silent, a) {
			s.Readings[segue.NodeID{a[0]}] = r
		}
	}

	return s.Findings()
}

// layout returns a table whose members, from a on, run on the given machines.
func layout(machines string) *ownership.Table {
	t := &ownership.Table{Members: map[segue.NodeID]ownership.Member{}}
	for i, machine := range machines {
		id := segue.NodeID{'a' + byte(i)}
		t.Members[id] = ownership.Member{Node: id, Host: string(machine)}
	}

	return t
}

func TestSlowMachineIsNotBlamedOnItsPeers(t *testing.T) {
	t.Parallel()

	w := world{nodes: 5, machines: "xxxyz", trips: times{"a": {400}, "b": {400}, "c": {400}, "ab": {1}, "ac": {1}, "bc": {1}}}
	if got, want := summary(w.judge(nil)), "network a, network b, network c"; got != want {
		t.Errorf("findings = %q, want %q", got, want)
	}
}

func summary(findings []fitness.Finding) string {
	var list []string
	for _, f := range findings {
		list = append(list, strings.TrimRight(fmt.Sprintf("%s %c%c", f.Part, f.Node[0], f.Peer[0]), "\x00"))
	}

	return strings.Join(list, ", ")
}

func TestJudge(t *testing.T) {
	t.Parallel()

	for name, c := range map[string]struct {
		world world
		want  string
	}{
		"no nodes": {world{}, ""},
		"calm":     {world{nodes: 3}, ""},

		"one node's links":       {world{nodes: 3, trips: times{"c": {400}}}, "network c"},
		"two nodes' links":       {world{nodes: 5, trips: times{"b": {400}, "c": {400}}}, "network b, network c"},
		"one pair":               {world{nodes: 3, trips: times{"bc": {400}}}, "link bc"},
		"a node and a pair":      {world{nodes: 6, trips: times{"a": {400}, "bc": {400}}}, "network a, link bc"},
		"one link notices first": {world{nodes: 3, trips: times{"ac": {400}, "bc": {1, 400}}}, ""},
		"the ends disagree":      {world{nodes: 3, trips: times{"ab": {400}, "ba": {1}}}, ""},
		"spiky links":            {world{nodes: 3, trips: times{"c": {1, 3000}}}, ""},
		"even distance":          {world{nodes: 3, trips: times{"": {150}}}, ""},
		"a nearby region":        {world{nodes: 3, trips: times{"c": {60}}}, ""},
		"a distant zone":         {world{nodes: 3, trips: times{"c": {150}}, zones: "xxy", best: 140}, ""},
		"a zone that was near":   {world{nodes: 3, trips: times{"c": {150}}, zones: "xyz", best: 2}, "network c"},
		"slow among regions":     {world{nodes: 3, trips: times{"": {60}, "c": {460}}}, "network c"},
		"two nodes, always far":  {world{nodes: 2, trips: times{"": {150}}, best: 140}, ""},
		"two nodes, once near":   {world{nodes: 2, trips: times{"": {150}}, best: 1}, "link ab"},
		"a silent peer is late":  {world{nodes: 3, trips: times{"c": {400}}, silent: "c"}, ""},

		"starved":             {world{nodes: 3, delay: times{"c": {90, 200}}, trips: times{"c": {300}}, sync: times{"c": {150}}}, "cpu c"},
		"briefly starved":     {world{nodes: 3, delay: times{"c": {1, 200}}, trips: times{"c": {300}}}, ""},
		"starved and distant": {world{nodes: 3, delay: times{"c": {90}}, trips: times{"c": {900}}}, "cpu c, network c"},
		"busy":                {world{nodes: 3, delay: times{"c": {20}}}, ""},
		"backlogged":          {world{nodes: 3, delay: times{"c": {20}}, backlogged: "c"}, "cpu c"},
		"one of two starved":  {world{nodes: 2, delay: times{"b": {90}}}, "cpu b"},
		"idle new nodes":      {world{nodes: 4, delay: times{"a": {90}, "b": {90}}}, ""},
		"a loaded machine":    {world{nodes: 3, delay: times{"": {30, 150}, "c": {200}}, sync: times{"": {300}}}, ""},

		"one disk":               {world{nodes: 3, sync: times{"c": {400}}}, "disk c"},
		"two disks":              {world{nodes: 3, sync: times{"b": {400}, "c": {400}}}, "disk b, disk c"},
		"a spinning disk":        {world{nodes: 3, sync: times{"c": {30}}}, ""},
		"all disks":              {world{nodes: 3, sync: times{"": {700}, "b": {800}}}, "disks b"},
		"all, and one far worse": {world{nodes: 3, sync: times{"": {300}, "b": {3000}}}, "disks b, disk b"},
		"one disk notices first": {world{nodes: 3, sync: times{"": {1, 700}, "c": {700}}}, ""},
		"unmeasured is not fast": {world{nodes: 3, sync: times{"c": {150}}, silent: "a", diskless: "b"}, ""},
		"the only disk":          {world{nodes: 1, sync: times{"": {700}}}, "disks a"},
		"too many to list": {
			world{nodes: 9, sync: times{"": {900}, "a": {1}, "b": {1}, "c": {1}, "e": {400}}}, "disk d, disk f, disk g, disk h, disk i",
		},

		"a deploy's burst":     {world{nodes: 3, moving: true, sync: times{"a": {200}}, trips: times{"a": {200}}, delay: times{"b": {90}}}, ""},
		"slow during a deploy": {world{nodes: 3, moving: true, sync: times{"a": {400}}}, "disk a"},
	} {
		first := c.world.judge(nil)
		if got, again := summary(first), summary(c.world.judge(first)); got != c.want || again != c.want {
			t.Errorf("%s: found %q and then %q, want %q", name, got, again, c.want)
		}
	}
}

func TestFindingsLastThroughADrainAndDoNotFlap(t *testing.T) {
	t.Parallel()

	var findings []fitness.Finding

	for i, step := range []struct {
		ms            int
		moving, named bool
	}{{95, false, false}, {120, false, true}, {95, false, true}, {95, true, true}, {60, false, false}, {95, false, false}} {
		findings = world{nodes: 3, moving: step.moving, sync: times{"c": {step.ms}}, trips: times{"c": {step.ms}}}.judge(findings)

		if got, want := summary(findings), map[bool]string{true: "disk c, network c"}[step.named]; got != want {
			t.Errorf("step %d: found %q, want %q", i, got, want)
		}
	}
}
