package resources_test

import (
	"math"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/node/internal/release/resources"
)

const mib = 1 << 20

// A scene is one second of a bake, which a test case changes.
type scene struct {
	*resources.Sample

	second    float64
	old, next *resources.Usage
}

func steady(program string, second, calls float64) *resources.Reading {
	return &resources.Reading{
		Program: program, Recent: resources.Work{CPU: 0.2, Calls: 100, Timers: 10},
		Usage: resources.Usage{
			Nodes: 1, Heap: 50 * mib, Goroutines: 200, Processes: 1000, Descriptors: &resources.Descriptors{Open: 50},
			Work: resources.Work{CPU: 0.2 * second, Calls: calls * second, Timers: 10 * second},
		},
	}
}

func TestJudge(t *testing.T) {
	t.Parallel()

	const fine = "within limits: heap, goroutines, timers, CPU, file descriptors"

	type changes []func(scene)

	leak := func(s scene) { s.next.Heap += 4 * mib * s.second }
	spawn := func(s scene) { s.next.Goroutines += 100 * s.second }
	open := func(s scene) { s.next.Descriptors.Open += 80 * uint64(s.second) }
	pool := func(s scene) { s.next.Descriptors.Open += 8 * uint64(s.second) }
	exhaust := func(s scene) { s.next.Descriptors = &resources.Descriptors{Open: 1024, Exhausted: true} }
	uncounted := func(s scene) { s.old.Descriptors = nil }
	spin := func(s scene) { s.next.Work.CPU += s.second }

	for name, tt := range map[string]struct {
		changes changes
		fails   bool
		why     string
	}{
		"identical":      {nil, false, fine},
		"memory leak":    {changes{leak}, true, "from 50 to 210 MiB of live heap in 40s"},
		"goroutine leak": {changes{spawn}, true, "from 200 to 4200 goroutines"},
		"busy loop":      {changes{spin}, true, "1.20 CPU cores"},
		"timer loop":     {changes{func(s scene) { s.next.Work.Timers *= 500 }}, true, "5000 timers a second"},

		"a timer for each process": {changes{func(s scene) { s.next.Work.Timers += 1000 * s.second }}, false, fine},
		"larger state":             {changes{func(s scene) { s.next.Heap *= 10 }}, false, fine},
		"cache":                    {changes{func(s scene) { s.next.Heap -= 900 * mib * math.Expm1(-s.second/60) }}, false, fine},
		"a table is loaded":        {changes{func(s scene) { s.next.Heap += 500 * mib * math.Floor(s.second/50) }}, false, fine},
		"state is being decoded":   {changes{leak, func(s scene) { s.old.Heap = 300 * mib }}, false, fine},
		"state grows":              {changes{leak, func(s scene) { s.old.Heap += mib * s.second }}, false, fine},
		"clients connect":          {changes{spawn, func(s scene) { s.next.Connections = 30 * s.second }}, false, fine},
		"traffic surges":           {changes{spin, func(s scene) { s.next.Work.Calls *= 5 }}, false, fine},
		"a burst of CPU":           {changes{func(s scene) { s.next.Work.CPU += 4 * min(s.second, 20) }}, false, fine},

		"descriptor leak":            {changes{open}, true, "from 50 to 3250 file descriptors in 40s"},
		"leak up to the limit":       {changes{exhaust}, true, "1024 file descriptors, and a node has reached its limit"},
		"leak without a baseline":    {changes{open, uncounted}, true, "needed an estimated 1200"},
		"sockets of clients":         {changes{open, func(s scene) { s.next.Connections = 40 * s.second }}, false, fine},
		"backends of passed clients": {changes{open, func(s scene) { s.old.Descriptors.Open += 80 * uint64(s.second) }}, false, fine},
		"clients up to the limit":    {changes{exhaust, func(s scene) { s.next.Connections = 800 }}, false, fine},
		"a new pool fills":           {changes{pool}, false, fine},
		"a large pool fills again":   {changes{open, func(s scene) { s.old.Descriptors.Open = 5000 }}, false, fine},
		"a large pool fills quickly": {changes{func(s scene) { s.next.Descriptors.Open += 200 * uint64(min(s.second, 15)) }}, false, fine},
		"files without a baseline":   {changes{pool, pool, pool, uncounted}, false, fine},
		"a node counts no descriptors": {
			changes{open, func(s scene) { s.New = append(s.New, &resources.Reading{Usage: resources.Usage{Nodes: 1}}) }},
			false, "not reported by a node of the new release: file descriptors",
		},

		"starved loop":     {changes{func(s scene) { s.next.Active = 1 }}, false, "a busy loop is not ruled out"},
		"early stage":      {changes{leak, func(s scene) { s.Stage.Last = false }}, false, "to judge: heap"},
		"shards move":      {changes{spin, func(s scene) { s.Stage.Moving = true }}, false, "to judge: heap, goroutines, timers, CPU"},
		"rare collections": {changes{func(s scene) { s.New[0].HeapAge = 30 }}, false, "to judge: heap"},
		"one program":      {changes{leak, func(s scene) { s.New[0].Program = "old" }}, false, "not judged, because nodes share"},
	} {
		var (
			m      resources.Monitor
			failed bool
			why    string
		)

		for second := 0.0; second < 60 && !failed; second++ {
			old, next := steady("old", second, 0), steady("new", second, 100)
			s := resources.Sample{
				At: time.Duration(second) * time.Second, Stage: resources.Stage{Length: time.Minute, Last: true},
				Old: []*resources.Reading{old}, New: []*resources.Reading{next},
			}

			for _, change := range tt.changes {
				change(scene{&s, second, &old.Usage, &next.Usage})
			}

			m.Add(s)
			failed, why = m.Judge(32 * mib)
		}

		if failed != tt.fails || !strings.Contains(why, tt.why) {
			t.Errorf("%s: failed is %v, with %q; want %v, with %q", name, failed, why, tt.fails, tt.why)
		}
	}
}

func TestMeterMeasuresGrowthBetweenCollections(t *testing.T) {
	five := func() uint64 { return 5 }
	m := &resources.Meter{Turns: five, Requests: five, Processes: five, Connections: func() int { return 0 }}
	state := make([]byte, 64*mib)

	runtime.GC()
	m.Tick()
	m.TimerFired()

	before, leaked := m.Read(false), make([]byte, 16*mib)

	for deadline := time.Now().Add(time.Minute); m.Read(true).Usage.Heap < before.Usage.Heap+15*mib; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the live heap has not grown")
		}
	}

	if w := before.Usage.Work; w.Calls != 9 || w.Timers != 1 || w.CPU <= 0 {
		t.Errorf("work is %+v", w)
	}

	runtime.KeepAlive(state)
	runtime.KeepAlive(leaked)
}
