package resources

import (
	"slices"
	"time"
)

// A window is the time for which excess usage must last to fail the gate. It is two thirds of the stage, within these limits.
const (
	minWindow = 5 * time.Second
	maxWindow = 5 * time.Minute
)

// A Sample holds a reading of every node of both releases.
type Sample struct {
	At       time.Duration // since any fixed time
	Old, New []*Reading
	Stage    Stage
}

// A Stage is a part of a rollout during which the releases keep their nodes and shards.
type Stage struct {
	ID     string
	Length time.Duration // as planned; negative for no limit
	Moving bool          // shards are moving, so nothing is judged
	Last   bool          // the gates will observe no later stage
}

func (s Stage) window() time.Duration {
	if s.Length < 0 {
		return maxWindow
	}

	return min(max(s.Length*2/3, minWindow), maxWindow)
}

// heapWindow returns the window for heap growth. It is maxWindow before the last stage, so that caches have time to fill.
func (s Stage) heapWindow() time.Duration {
	if !s.Last {
		return maxWindow
	}

	return s.window()
}

// A Summary holds the usage of both releases, with their work as rates. It is part of the wire format.
type Summary struct {
	Before Usage `msgpack:"b"` // the old release at the start of the rollout
	Old    Usage `msgpack:"o"`
	New    Usage `msgpack:"n"`
}

// A Monitor follows the usage of one rollout. The zero value is empty.
type Monitor struct {
	// Summary can be copied from another node's monitor, in order to take over from it.
	Summary Summary
	// Repaired names a handler or route that works only on the new release, or is empty. The old release then does less work, so
	// its usage is not a valid baseline.
	Repaired string

	obstacle string // why the releases cannot be compared
	stage    Stage
	points   []point // of this stage, oldest first
}

type point struct {
	at        time.Duration
	old, next Usage
	heapAge   float64 // the highest Reading.HeapAge of the new release's nodes
}

// Add records a sample.
func (m *Monitor) Add(s Sample) {
	m.obstacle = obstacle(s)
	if m.obstacle != "" || s.Stage != m.stage {
		m.stage, m.points = s.Stage, nil
	}

	if m.obstacle != "" {
		return
	}

	p, recent := point{at: s.At}, Work{}

	for _, r := range s.Old {
		p.old, recent = p.old.plus(r.Usage), recent.plus(r.Recent)
	}

	for _, r := range s.New {
		p.next, p.heapAge = p.next.plus(r.Usage), max(p.heapAge, r.HeapAge)
	}

	if m.Summary.Before.Nodes == 0 {
		m.Summary.Before = p.old
		m.Summary.Before.Work = recent
	}

	m.points = append(m.points, p)
	m.points = m.points[max(m.indexAt(p.at-maxWindow), 0):]

	if latest := (part{m.points[max(m.indexAt(p.at-minWindow), 0)], p}); latest.seconds() > 0 {
		m.Summary.Old, m.Summary.New = p.old, p.next
		m.Summary.Old.Work, m.Summary.New.Work = latest.rates()
	}
}

func obstacle(s Sample) string {
	if len(s.Old) == 0 || len(s.New) == 0 {
		return "a release has no nodes"
	}

	programs := map[string]bool{}

	for _, r := range slices.Concat(s.Old, s.New) {
		if programs[r.Program] {
			return "nodes share one program"
		}

		programs[r.Program] = true
	}

	return ""
}

// indexAt returns the index of the last point that is not after a time, or -1.
func (m *Monitor) indexAt(at time.Duration) int {
	for i := range slices.Backward(m.points) {
		if m.points[i].at <= at {
			return i
		}
	}

	return -1
}

// thirds divides the latest window. It returns nil if the stage has not been sampled for that long.
func (m *Monitor) thirds(window time.Duration) []part {
	last := len(m.points) - 1
	if last < 0 || m.stage.Moving {
		return nil
	}

	parts := make([]part, 3)

	first := m.indexAt(m.points[last].at - window)
	if first < 0 || last-first < len(parts) {
		return nil
	}

	bound := func(i int) point { return m.points[first+(last-first)*i/len(parts)] }
	for i := range parts {
		parts[i] = part{bound(i), bound(i + 1)}
	}

	return parts
}

// A part is the time between two points.
type part struct{ from, to point }

func (p *part) seconds() float64 { return (p.to.at - p.from.at).Seconds() }

func (p *part) rates() (old, next Work) {
	return p.to.old.Work.rateSince(p.from.old.Work, p.seconds()), p.to.next.Work.rateSince(p.from.next.Work, p.seconds())
}
