package bench

import "strings"

// A Goal is a figure that people look for first: what Segue wants to reach, or
// what a peer takes for the same.
type Goal struct {
	Figure string  `json:"figure"`
	What   string  `json:"what"` // for people
	Unit   string  `json:"unit"`
	Runs   int     `json:"runs"` // 0: only peers have it
	Median float64 `json:"median"`
	Least  float64 `json:"least"`
	Most   float64 `json:"most"`

	// AtMost or AtLeast is what the median should be, 0 for none. Met says that it
	// is.
	AtMost  float64 `json:"at_most,omitempty"`
	AtLeast float64 `json:"at_least,omitempty"`
	Met     bool    `json:"met"`

	// StallMS is by how much the machine was late for nothing meanwhile, at most,
	// the median of the runs. Times below it say little about anybody else.
	StallMS float64 `json:"stall_ms"`
	// Peers have the median of the same figure, by name.
	Peers map[Peer]float64 `json:"peers,omitempty"`
}

// goals are the rows of the table, in its order, with what they should be. Where
// nothing is wanted, the figure is there to be compared with peers. To add a row,
// add the figure in a measurement, and its line here.
func goals() []Goal {
	return []Goal{
		{Figure: "handoff.transformed.wall", What: "Moving and converting all small processes, with a bake period: time"},
		{Figure: "handoff.transformed.wall.to_erlang", What: "the same, relative to Erlang", AtMost: 1},
		{Figure: "handoff.transformed.with_first_calls", What: "the same, with the first call to every process"},
		{Figure: "handoff.transformed.with_first_calls.to_erlang", What: "the same, relative to Erlang"},
		{Figure: "handoff.transformed.pause.p50", What: "Handoff pause with conversion, in a paced rollout: p50"},
		{Figure: "handoff.transformed.pause.p50.to_erlang", What: "the same, relative to Erlang", AtMost: 0.1},
		{Figure: "handoff.transformed.client.p99", What: "Latency of random calls during that move: p99"},
		{Figure: "handoff.transformed.paced.throughput", What: "Throughput of that paced move"},
		{Figure: "handoff.peace.wall", What: "Moving all small processes unchanged: time"},
		{Figure: "handoff.peace.wall.to_redis", What: "the same, relative to Redis MIGRATE", AtMost: 0.8},
		{Figure: "handoff.peace.cpu.to_redis", What: "the same: CPU, relative to Redis MIGRATE", AtMost: 0.8},
		{Figure: "handoff.peace.with_first_calls", What: "the same: time with the first call to every process"},
		{Figure: "handoff.peace.with_first_calls.to_redis", What: "the same, relative to Redis"},
		{Figure: "handoff.scale.wall.to_tenth", What: "Moving ten times as many processes: time", AtMost: 11},
		{Figure: "handoff.peace.pause.p50", What: "Handoff pause, from freeze to activation: p50", AtMost: 0.15},
		{Figure: "handoff.peace.pause.p99", What: "the same: p99", AtMost: 0.5},
		{Figure: "handoff.peace.pause.max", What: "the same: longest"},
		{Figure: "handoff.load.pause.p50", What: "Handoff pause under load: p50"},
		{Figure: "handoff.load.pause.p99", What: "the same: p99"},
		{Figure: "handoff.gap.p50", What: "Added latency for a client of the moving process: p50"},
		{Figure: "handoff.gap.p99", What: "the same: p99"},
		{Figure: "handoff.gap.max", What: "the same: longest"},
		{Figure: "handoff.huge.gap.p50", What: "Added latency for a client of one very large process: p50", AtMost: 1},
		{Figure: "handoff.huge.gap.max", What: "the same: longest"},
		{Figure: "handoff.peace.cpu.to_floor", What: "Moving all small processes: CPU, relative to the baseline"},
		{Figure: "handoff.peace.wall.to_floor", What: "the same: time"},
		{Figure: "handoff.peace.client.p99", What: "Latency of random calls during that move: p99"},
		{Figure: "handoff.peace.client.max", What: "the same: longest"},
		{Figure: "handoff.large.wall.to_tls", What: "Moving large states: time, relative to raw TLS", AtMost: 1.5},
		{Figure: "handoff.large.cpu.to_tls", What: "the same: CPU"},
		{Figure: "handoff.large.client.max", What: "Latency of small calls during that move: longest"},
		{Figure: "handoff.load.lost_rate", What: "Throughput lost during a move", AtMost: 5},
		{Figure: "handoff.load.p99.to_before", What: "the same: p99 latency, relative to before", AtMost: 2},
		{Figure: "handoff.load.p99.over_before", What: "the same: p99 latency added"},
		{Figure: "handoff.bake.lost_rate", What: "Throughput lost during a move with a bake period", AtMost: 5},
		{Figure: "handoff.bake.p99.to_before", What: "the same: p99 latency, relative to before", AtMost: 2},
		{Figure: "handoff.bake.p99.over_before", What: "the same: p99 latency added"},
		{Figure: "handoff.peace.memory.source", What: "Source memory: increase during a move", AtMost: 64},
		{Figure: "handoff.peace.memory.target", What: "Target memory, relative to the source", AtMost: 1.15},
		{Figure: "handoff.target_killed.served.p50", What: "Recovery after the target is killed mid-session: p50", AtMost: 50},
		{Figure: "handoff.target_killed.served.p99", What: "the same: p99", AtMost: 200},
		{Figure: "handoff.upgrade.together.pause.p50", What: "In-place code change, all processes suspended together: p50"},
		{Figure: "handoff.upgrade.each.pause.p50", What: "the same, one process at a time: p50"},
		{Figure: "calls.local.rate", What: "Calls on the same node"},
		{Figure: "calls.local.cpu", What: "the same: CPU time per call"},
		{Figure: "calls.nonblocking.rate", What: "Calls of a non-blocking kind on the same node"},
		{Figure: "calls.nonblocking.rate.to_local", What: "the same, relative to an ordinary kind"},
		{Figure: "calls.nonblocking.cpu", What: "the same: CPU time per call"},
		{Figure: "calls.remote.rate", What: "Calls to another node over TLS", AtLeast: 120_000},
		{Figure: "calls.remote.cpu", What: "the same: CPU time per call", AtMost: 16.7},
		{Figure: "durable.off.rate", What: "Writes over the network, many clients: durability off"},
		{Figure: "durable.async.rate.to_off", What: "async: rate, against off", AtLeast: 0.85},
		{Figure: "durable.sync.rate", What: "sync: rate"},
		{Figure: "durable.sync.rate.to_redis", What: "sync: rate, against Redis with appendfsync always", AtLeast: 1},
		{Figure: "durable.sync.single.p50", What: "sync: median latency of one client"},
		{Figure: "durable.sync.single.to_redis", What: "sync: that latency, against Redis", AtMost: 2},
		{Figure: "mirror.writes.rate", What: "Mirrored writes over the network, many clients"},
		{Figure: "mirror.writes.rate.to_redis", What: "that rate, against Redis with a replica and WAIT 1", AtLeast: 1},
		{Figure: "mirror.writes.single.p50", What: "Mirrored writes: median latency of one client"},
		{Figure: "capacity.restart.to_linear", What: "Restart time per process, against a tenth of the processes", AtMost: 1},
		{Figure: "capacity.rollout", What: "Rollout of all processes"},
		{Figure: "capacity.memory.to_limit", What: "Peak resident memory of a node, against its budget", AtMost: 1},
		{Figure: "idle.process.over_state", What: "Memory overhead of a process just after a call"},
		{Figure: "idle.process.at_rest.over_state", What: "the same, after its cached reply has expired", AtMost: 250},
	}
}

// judge returns the rows for what was measured.
func (r *Report) judge() []Goal {
	rows := []Goal{}

	for _, g := range goals() {
		own := r.Figure(g.Figure)
		_, name, _ := strings.Cut(g.Figure, ".")

		for _, p := range Peers() {
			// The peer's figure is called like Segue's, after the peer.
			if f := r.Figure(string(p) + "." + name); f != nil {
				if g.Peers == nil {
					g.Peers = map[Peer]float64{}
				}

				g.Peers[p], g.Unit = f.Median, f.Unit
			}
		}

		if own == nil && g.Peers == nil {
			continue
		}

		if own != nil {
			g.Unit, g.Runs, g.Median, g.Least, g.Most = own.Unit, len(own.Runs), own.Median, own.Least(), own.Most()
			g.StallMS = r.stall(g.Figure)
			g.Met = (g.AtMost == 0 || g.Median <= g.AtMost) && (g.AtLeast == 0 || g.Median >= g.AtLeast)
		}

		rows = append(rows, g)
	}

	return rows
}

// stall returns by how much the machine was late while a figure was measured: the
// delays are called after the second part of its name, or the first.
func (r *Report) stall(figure string) float64 {
	parts := strings.Split(figure, ".")

	names := []string{parts[1], parts[0]}
	if len(parts) > 2 && (parts[2] == "pause" || parts[2] == "client") { // these may come from a paced move
		names = append([]string{parts[1] + "_paced"}, names...)
	}

	for _, part := range names {
		if f := r.Figure("machine.hiccup." + part + ".max"); f != nil {
			return f.Median
		}
	}

	return 0
}
