// Package stats defines the measurements that a node supplies to the dashboard.
package stats

import "time"

// A Trend holds the measurements of both releases over the time of a rollout.
type Trend struct {
	Points []Point // oldest first
	Total  Point   // all points combined; its Memory values are the latest known
}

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
