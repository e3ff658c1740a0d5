package resources

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

const mebibyte = 1 << 20

// Growth counts as a leak if it takes the new release well above the old one's level, and does not slow down.
const (
	levelFactor = 2
	// The new release may grow stateFactor times as fast as the old one. Both see the same growth of state, but the old
	// release's mirrors hold it encoded.
	stateFactor = 4
	// The share of the first third's growth per call that the last third must keep. A cache slows down as it fills.
	minPace = 0.75

	spareGoroutines          = 500
	goroutinesPerConnection  = 4
	spareDescriptors         = 500 // covers connection pools that fill
	descriptorsPerConnection = 2   // its socket, and a file or a connection to a backend
	heapPerConnection        = 64 << 10
	smallHeap                = 256 * mebibyte // a smaller heap is cheap to collect, even if no leak is suspected
)

// A release is in a busy loop if it does workFactor times the old release's work for the same traffic, beyond these allowances.
const (
	workFactor  = 3
	spareCPU    = 0.1 // cores per node
	spareTimers = 100 // per second
	addedTimers = 2   // timers that a release may add per call, and per process and second
)

// A stock is a resource that can leak.
type stock struct {
	of                   func(*Usage) float64
	spare, perConnection float64
	unit                 float64 // for display
	unitName             string
	estimated            bool // the old release's level was not measured
	exhausted            bool // the new release is at a limit, so it cannot grow further
}

func heap(spare uint64) stock {
	return stock{
		of: func(u *Usage) float64 { return u.Heap }, spare: float64(spare), perConnection: heapPerConnection,
		unit: mebibyte, unitName: "MiB of live heap",
	}
}

func goroutines() stock {
	return stock{
		of: func(u *Usage) float64 { return u.Goroutines }, spare: spareGoroutines, perConnection: goroutinesPerConnection,
		unit: 1, unitName: "goroutines",
	}
}

// descriptors returns the stock of file descriptors over a window in which the new release has reported them.
func (m *Monitor) descriptors(parts []part) stock {
	return stock{
		of: openDescriptors, spare: spareDescriptors, perConnection: descriptorsPerConnection, unit: 1, unitName: "file descriptors",
		estimated: m.Summary.Before.Descriptors == nil || parts[len(parts)-1].to.old.Descriptors == nil,
		exhausted: !slices.ContainsFunc(parts, func(p part) bool { return !p.to.next.Descriptors.Exhausted }),
	}
}

// openDescriptors credits a release that reports no descriptors with one for everything that usually holds one.
func openDescriptors(u *Usage) float64 {
	if u.Descriptors == nil {
		return u.Goroutines + u.Connections + u.Processes
	}

	return float64(u.Descriptors.Open)
}

// NeedsHeap reports whether the nodes should collect garbage, so that the next sample shows the heap's growth.
func (m *Monitor) NeedsHeap() bool {
	if len(m.points) == 0 || m.stage.Moving || m.stage.heapWindow() != m.stage.window() {
		return false
	}

	now := m.points[len(m.points)-1].next.Heap

	return now < smallHeap || now > m.Summary.Before.Heap
}

// Judge reports whether the new release leaks or loops, and explains the result. The release may use spareHeap
// bytes more than twice the old one's heap.
func (m *Monitor) Judge(spareHeap uint64) (failed bool, why string) {
	if m.obstacle != "" {
		return false, "not judged, because " + m.obstacle
	}

	var (
		passed  []string
		reasons []string
		omitted = map[string][]string{} // the checks that were left out, by reason
	)

	for _, c := range m.checks(spareHeap) {
		parts := m.thirds(c.window)

		if reason := cmp.Or(c.omitted, when(parts == nil, tooBrief)); reason != "" {
			if omitted[reason] == nil {
				reasons = append(reasons, reason)
			}

			omitted[reason] = append(omitted[reason], c.name)

			continue
		}

		if excess := c.excess(parts); excess != "" {
			return true, excess
		}

		passed = append(passed, c.name)
	}

	var clauses []string
	if len(passed) > 0 {
		clauses = append(clauses, "within limits: "+strings.Join(passed, ", "))
	}

	for _, reason := range reasons {
		clauses = append(clauses, reason+": "+strings.Join(omitted[reason], ", "))
	}

	return false, strings.Join(clauses, "; ") + m.starvation()
}

const tooBrief = "observed too briefly to judge"

// A check judges one resource.
type check struct {
	name    string
	window  time.Duration
	omitted string              // why it cannot be judged, or ""
	excess  func([]part) string // describes a failure, or returns ""
}

func (m *Monitor) checks(spareHeap uint64) []check {
	window := m.stage.window()
	repaired := when(m.Repaired != "", "not judged, because the new release repairs "+m.Repaired)
	uncounted := when(slices.ContainsFunc(m.points, func(p point) bool { return p.next.Descriptors == nil }),
		"not reported by a node of the new release")

	return []check{
		{"heap", m.stage.heapWindow(), when(m.heapOutdated(), tooBrief), func(p []part) string { return m.leak(p, heap(spareHeap)) }},
		{"goroutines", window, "", func(p []part) string { return m.leak(p, goroutines()) }},
		{"timers", window, repaired, m.timerLoop},
		{"CPU", window, cmp.Or(repaired, when(m.Summary.Before.Work.CPU <= 0, tooBrief)), m.busyLoop},
		{"file descriptors", window, uncounted, func(p []part) string { return m.leak(p, m.descriptors(p)) }},
	}
}

func when(applies bool, reason string) string {
	if applies {
		return reason
	}

	return ""
}

// starvation returns a caveat if the new release always had work, but got less than half a core for it.
func (m *Monitor) starvation() string {
	idle := slices.ContainsFunc(m.points, func(p point) bool { return p.next.Active == 0 })
	if idle || m.thirds(m.stage.window()) == nil || 2*m.Summary.New.Work.CPU >= m.Summary.New.Nodes {
		return ""
	}

	return "; a busy loop is not ruled out, because the new release was never idle and may be short of CPU"
}

// heapOutdated reports whether collections are too rare to show growth in each third of the window.
func (m *Monitor) heapOutdated() bool {
	return m.NeedsHeap() && m.points[len(m.points)-1].heapAge > m.stage.heapWindow().Seconds()/3
}

// leak describes a growth that neither state, connections nor a warm-up explain, or returns "".
func (m *Monitor) leak(parts []part, s stock) string {
	first, last := &parts[0], &parts[len(parts)-1]
	whole := part{first.from, last.to}

	needed := max(s.of(&m.Summary.Before), s.of(&whole.to.old))
	if s.of(&whole.to.next) <= levelFactor*needed+s.spare+s.perConnection*whole.to.next.Connections {
		return ""
	}

	baseline := fmt.Sprintf("the old one needed %s%.0f", when(s.estimated, "an estimated "), needed/s.unit)
	if s.exhausted {
		return fmt.Sprintf("the new release holds %.0f %s, and a node has reached its limit; %s",
			s.of(&whole.to.next)/s.unit, s.unitName, baseline)
	}

	explained := stateFactor*max(s.of(&whole.to.old)-s.of(&whole.from.old), 0) +
		s.perConnection*max(whole.to.next.Connections-whole.from.next.Connections, 0)
	if s.growth(&whole) <= explained+s.spare/2 {
		return ""
	}

	for i := range parts {
		if s.growth(&parts[i]) < s.growth(&whole)/10 { // uneven growth is a single step, such as loading a table
			return ""
		}
	}

	_, early := first.rates()
	_, late := last.rates()

	noise := m.noise(s, whole.from.at)

	pace := ((s.growth(last) - noise) / last.seconds()) / ((s.growth(first) + noise) / first.seconds())
	if pace < minPace*(late.Calls+1)/(early.Calls+1) {
		return ""
	}

	return fmt.Sprintf("the new release grew from %.0f to %.0f %s in %.0fs and is still growing; %s",
		s.of(&whole.from.next)/s.unit, s.of(&whole.to.next)/s.unit, s.unitName, whole.seconds(), baseline)
}

// noise returns the largest drop in the new release's readings of s since a time. Requests in flight can move any reading by as much.
func (m *Monitor) noise(s stock, since time.Duration) (fall float64) {
	peak := 0.0

	for i := m.indexAt(since); i < len(m.points); i++ {
		value := s.of(&m.points[i].next)
		peak, fall = max(peak, value), max(fall, peak-value)
	}

	return fall
}

func (s stock) growth(p *part) float64 { return s.of(&p.to.next) - s.of(&p.from.next) }

// expected returns the old release's work before the rollout, scaled up to the present traffic of both.
func (m *Monitor) expected(old, next Work) Work {
	before := m.Summary.Before.Work
	scale := max((old.Calls+next.Calls+1)/(before.Calls+1), 1)

	return Work{CPU: max(scale*before.CPU, old.CPU), Timers: max(scale*before.Timers, old.Timers)}
}

// busyLoop describes an excess of CPU time in every part, or returns "".
func (m *Monitor) busyLoop(parts []part) (why string) {
	for i := range parts {
		old, next := parts[i].rates()

		usual := m.expected(old, next).CPU
		if next.CPU <= max(workFactor*usual, usual+spareCPU*parts[i].to.next.Nodes) {
			return ""
		}

		why = fmt.Sprintf("the new release uses %.2f CPU cores; the old one needs %.2f for this traffic", next.CPU, usual)
	}

	return why
}

// timerLoop describes an excess of timers in every part, or returns "". CPU time does not reveal it, because the
// old release mirrors each of their writes.
func (m *Monitor) timerLoop(parts []part) (why string) {
	for i := range parts {
		old, next := parts[i].rates()

		usual := m.expected(old, next).Timers
		if next.Timers <= workFactor*usual+addedTimers*(next.Calls+parts[i].to.next.Processes)+spareTimers {
			return ""
		}

		why = fmt.Sprintf("the new release runs %.0f timers a second; the old one needs %.0f for this traffic", next.Timers, usual)
	}

	return why
}
