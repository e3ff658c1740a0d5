// Package stats defines the measurements that a node supplies to the dashboard.
package stats

import "time"

// A Trend holds the measurements of both releases over the time of a rollout.
type Trend struct {
	Points []Point // oldest first
	Total  Point   // all points combined; its Memory values are the latest known
	Gauges []Gauge
}

// A Gauge is the quantity that a gate judges.
type Gauge struct {
	Topic          Topic
	Verdict        string
	Title, Subject string
	Unit           Unit
	Axis           float64 // the least top of the axis
	Values         []Pair  // one for each point of the trend; nil if the gate has no measurements of its own
	Total          Pair
}

// A Pair holds a value of both releases. NaN means unknown.
type Pair struct{ Old, New float64 }

// A Topic is the place of a plot.
type Topic uint8

// The topics.
const (
	Traffic Topic = iota + 1
	Errors
	Latency
	Resources
)

// A Unit says how to format a value.
type Unit uint8

// The units.
const (
	Number Unit = iota
	Percent
	Nanoseconds
	Bytes
)

// A Point compares both releases during one interval.
type Point struct {
	At       time.Time // end of the interval
	Length   time.Duration
	Step     string // the rollout's stage at that time, such as "50%" or "bake"
	Old, New Load
}

// Load holds the measurements of one node, or of all nodes of a release.
type Load struct {
	Turns, Failed uint64
	P99           time.Duration // turn latency, rounded up to a power of two microseconds
	Memory        uint64        // bytes, mean per node; 0 if unknown
}

// A Count is the number of processes of one kind on one node.
type Count struct {
	Node, Kind string
	Processes  uint64
}
