// Package resources implements the resources gate. A [Meter] measures the heap, goroutines, file descriptors and work
// of one node, and a [Monitor], which is pure, compares the sums of two releases. See docs/internals/gates.md.
package resources

// Usage describes a node, or the sum of several. It is part of the wire format.
type Usage struct {
	Nodes       float64 `msgpack:"n"`
	Heap        float64 `msgpack:"h"` // live bytes, as of the last garbage collection
	Goroutines  float64 `msgpack:"g"`
	Connections float64 `msgpack:"c"` // open client connections and requests
	Processes   float64 `msgpack:"p"`
	Active      float64 `msgpack:"r"` // goroutines that run or wait for a processor, without the one that measures
	Work        Work    `msgpack:"w"`

	// Descriptors is nil if a node cannot count them.
	Descriptors *Descriptors `msgpack:"d,omitempty"`
}

// Descriptors describes the file descriptors of a node, or of several. It is part of the wire format, and is never modified.
type Descriptors struct {
	Open      uint64 `msgpack:"o"`
	Exhausted bool   `msgpack:"x,omitempty"` // a node is at or near its limit
}

func (d *Descriptors) plus(o *Descriptors) *Descriptors {
	if d == nil || o == nil {
		return nil
	}

	return &Descriptors{Open: d.Open + o.Open, Exhausted: d.Exhausted || o.Exhausted}
}

func (u Usage) plus(o Usage) Usage {
	if u.Nodes == 0 {
		return o
	}

	return Usage{
		Nodes: u.Nodes + o.Nodes, Heap: u.Heap + o.Heap, Goroutines: u.Goroutines + o.Goroutines, Active: u.Active + o.Active,
		Connections: u.Connections + o.Connections, Processes: u.Processes + o.Processes, Work: u.Work.plus(o.Work),
		Descriptors: u.Descriptors.plus(o.Descriptors),
	}
}

// Work holds counters, or their rates per second. It is part of the wire format.
type Work struct {
	CPU    float64 `msgpack:"u"` // seconds
	Calls  float64 `msgpack:"c"` // the traffic: HTTP requests, and turns other than timers
	Timers float64 `msgpack:"t"`
}

func (w Work) plus(o Work) Work {
	return Work{CPU: w.CPU + o.CPU, Calls: w.Calls + o.Calls, Timers: w.Timers + o.Timers}
}

// rateSince returns the rates since a reading that is some seconds older.
func (w Work) rateSince(o Work, seconds float64) Work {
	if seconds <= 0 {
		return Work{}
	}

	return Work{CPU: max(w.CPU-o.CPU, 0) / seconds, Calls: max(w.Calls-o.Calls, 0) / seconds, Timers: (w.Timers - o.Timers) / seconds}
}

// A Reading is the report of one node. It is part of the wire format.
type Reading struct {
	Program string  `msgpack:"i"` // identifies the operating system's process
	Usage   Usage   `msgpack:"u"` // with the counters since the start
	Recent  Work    `msgpack:"r"` // rates over the last one to two minutes
	HeapAge float64 `msgpack:"a"` // seconds since a requested measurement of the heap was last made
}
