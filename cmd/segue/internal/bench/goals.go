package bench

import "strings"

// A Goal is a row of the summary table. It shows one measured [Figure] beside Segue's target for it, or beside the
// results of the peers: the systems that Segue is compared with, such as Redis.
type Goal struct {
	Figure string  `json:"figure"`
	What   string  `json:"what"` // human-readable label
	Unit   string  `json:"unit"`
	Runs   int     `json:"runs"` // 0 if only peers were measured
	Median float64 `json:"median"`
	Least  float64 `json:"least"`
	Most   float64 `json:"most"`

	// AtMost and AtLeast are the target bounds of the median, or 0 for none. Met reports whether the median is
	// within them.
	AtMost  float64 `json:"at_most,omitempty"`
	AtLeast float64 `json:"at_least,omitempty"`
	Met     bool    `json:"met"`

	// StallMS is the machine's longest scheduling delay during the measurement, as the median of the runs. A
	// measured time below StallMS may be noise.
	StallMS float64 `json:"stall_ms"`
	// Peers holds each peer's median for the same figure.
	Peers map[Peer]float64 `json:"peers,omitempty"`
}

// goals returns the rows of the summary table in order, with their targets. Rows without a target are for
// comparison. To add a row, report its figure in a measurement and list it here.
func goals() []Goal {
	return []Goal{
		{Figure: "deploy.rollout.wall", What: "Whole deploy with a rollout"},
		{Figure: "deploy.rollout.checks.wall", What: "Its rehearsal and backup"},
		{Figure: "deploy.rollout.move.wall", What: "Its move"},
		{Figure: "deploy.rollout.stop.wall", What: "Its stop of the old nodes"},
		{Figure: "deploy.sigterm.wall", What: "Whole deploy by SIGTERM"},
		{Figure: "deploy.rollout.wall.to_baseline", What: "Whole deploy with a rollout: time, of the baseline's"},
		{Figure: "deploy.rollout.move.wall.to_baseline", What: "Its move: time, of the baseline's"},
		{Figure: "deploy.rollout.move.client.p99.to_baseline", What: "Its move: p99 latency, of the baseline's"},
		{Figure: "deploy.rollout.cpu.to_baseline", What: "Its CPU time, of the baseline's"},
		{Figure: "deploy.rollout.memory.to_baseline", What: "Its resident memory, of the baseline's"},
		{Figure: "deploy.sigterm.wall.to_baseline", What: "Whole deploy by SIGTERM: time, of the baseline's"},
		{Figure: "deploy.sigterm.client.p99.to_baseline", What: "Its p99 latency, of the baseline's"},
		{Figure: "handoff.transformed.wall.to_erlang", What: "Unpaced move with conversion: time, of Erlang's", AtMost: 0.8},
		{Figure: "handoff.transformed.with_first_calls.to_erlang", What: "That move and one read of every cart: time, of Erlang's"},
		{Figure: "handoff.peace.wall.to_redis", What: "Unpaced move without conversion: time, of Redis MIGRATE's", AtMost: 0.8},
		{Figure: "handoff.peace.cpu.to_redis", What: "Unpaced move without conversion: CPU, of Redis MIGRATE's", AtMost: 0.8},
		{Figure: "handoff.peace.cpu.to_floor", What: "Unpaced move without conversion: CPU, of a plain transfer's"},
		{Figure: "handoff.peace.memory.source", What: "Growth of the source's heap during a move", AtMost: 64},
		{Figure: "handoff.peace.memory.target", What: "Heap of the target, of the source's", AtMost: 1.15},
		{Figure: "handoff.scale.wall.to_tenth", What: "Time to move ten times as many processes", AtMost: 11},
		{Figure: "handoff.backup.client.p99.to_move", What: "Backup before a rollout: p99 latency, of that in the move", AtMost: 1},
		{Figure: "handoff.backup.wall.to_move", What: "Backup before a rollout: time, of the move's", AtMost: 1},
		{Figure: "handoff.write.bake.small.cpu", What: "CPU of a small write in a bake, 1 KiB state"},
		{Figure: "handoff.write.bake.large.cpu.to_small", What: "CPU of a small write in a bake: 64 KiB, of 1 KiB", AtMost: 3},
		{Figure: "handoff.write.mirror.small.cpu", What: "CPU of a small mirrored write, 1 KiB state"},
		{Figure: "handoff.write.mirror.large.cpu.to_small", What: "CPU of a small mirrored write: 64 KiB, of 1 KiB", AtMost: 3},
		{Figure: "handoff.write.sync.small.cpu", What: "CPU of a small sync write, 1 KiB state"},
		{Figure: "handoff.write.sync.large.cpu.to_small", What: "CPU of a small sync write: 64 KiB, of 1 KiB", AtMost: 3},
		{Figure: "handoff.outage.mirror", What: "Outage after an owner is killed, with a mirror"},
		{Figure: "handoff.outage.postgres.to_mirror", What: "Outage with PostgreSQL, of that with a mirror", AtMost: 1.3},
		{Figure: "handoff.gap.p50", What: "Added latency for a client of the moving process: p50"},
		{Figure: "handoff.huge.gap.p50", What: "Added latency for a client of one very large process: p50", AtMost: 1},
		{Figure: "handoff.large.wall.to_tls", What: "Move of 25 MiB states: time, of raw TLS", AtMost: 1.5},
		{Figure: "handoff.large.client.max", What: "Move of 25 MiB states: longest call to a small one"},
		{Figure: "handoff.load.p99.to_before", What: "Move under heavy load: p99 latency, of that before", AtMost: 2},
		{Figure: "handoff.bake.p99.to_before", What: "Move with a bake under heavy load: p99 latency, of that before", AtMost: 2},
		{Figure: "handoff.bake.p99.over_before", What: "Move with a bake under heavy load: p99 latency added"},
		{Figure: "handoff.target_killed.served.p50", What: "Recovery after the target is killed mid-session: p50", AtMost: 50},
		{Figure: "handoff.target_killed.served.p99", What: "Recovery after the target is killed mid-session: p99", AtMost: 200},
		{Figure: "handoff.upgrade.together.pause.p50", What: "In-place code change, all processes suspended together: p50"},
		{Figure: "handoff.upgrade.each.pause.p50", What: "In-place code change, one process at a time: p50"},
		{Figure: "calls.local.rate", What: "Local calls"},
		{Figure: "calls.local.cpu", What: "CPU of a local call"},
		{Figure: "calls.nonblocking.rate.to_local", What: "Local calls of a non-blocking kind, of an ordinary one's"},
		{Figure: "calls.remote.rate", What: "Remote calls over TLS", AtLeast: 120_000},
		{Figure: "calls.remote.cpu", What: "CPU of a remote call, both nodes", AtMost: 16.7},
		{Figure: "calls.map.get.p50", What: "Map get by one remote caller: median latency"},
		{Figure: "calls.map.get.p50.to_redis", What: "Map get by one remote caller: latency, of Redis's", AtMost: 1.5},
		{Figure: "durable.off.rate", What: "Writes without durability, many clients"},
		{Figure: "durable.async.rate.to_off", What: "Async writes: rate, of that without durability", AtLeast: 0.85},
		{Figure: "durable.sync.rate", What: "Sync writes, many clients"},
		{Figure: "durable.sync.rate.to_redis", What: "Sync writes: rate, of Redis's with appendfsync always", AtLeast: 1},
		{Figure: "durable.sync.single.p50", What: "Sync write by one client: median latency"},
		{Figure: "durable.sync.single.to_redis", What: "Sync write by one client: latency, of Redis's", AtMost: 2},
		{Figure: "mirror.writes.rate", What: "Mirrored writes, many clients"},
		{Figure: "mirror.writes.rate.to_redis", What: "Mirrored writes: rate, of Redis's with a replica and WAIT 1", AtLeast: 1},
		{Figure: "mirror.writes.single.p50", What: "Mirrored write by one client: median latency"},
		{Figure: "mirror.async.rate", What: "Mirrored async writes, many clients"},
		{Figure: "mirror.async.rate.to_redis", What: "Mirrored async writes: rate, of Redis's with appendfsync everysec"},
		{Figure: "capacity.restart.to_linear", What: "Restart time per process, against a tenth of the processes", AtMost: 1},
		{Figure: "capacity.rollout", What: "Rollout of all processes"},
		{Figure: "capacity.memory.to_limit", What: "Peak resident memory of a node, against its budget", AtMost: 1},
		{Figure: "idle.process.over_state", What: "Memory overhead of a process just after a call"},
		{Figure: "idle.process.at_rest.over_state", What: "Memory overhead of a process after its cached reply has expired", AtMost: 250},
	}
}

// judge evaluates the goals whose figures were measured.
func (r *Report) judge() []Goal {
	rows := []Goal{}

	for _, g := range goals() {
		own := r.Figure(g.Figure)
		_, name, _ := strings.Cut(g.Figure, ".")

		for _, p := range Peers() {
			// A peer's figure starts with the peer's name: "redis.sync.rate" corresponds to "durable.sync.rate".
			if f := r.Figure(string(p) + "." + name); f != nil {
				if g.Peers == nil {
					g.Peers = make(map[Peer]float64)
				}

				g.Peers[p], g.Unit = f.Median, f.Unit
			}
		}

		if own == nil && g.Peers == nil {
			continue
		}

		if own != nil {
			g.Unit = own.Unit
			g.Runs = len(own.Runs)
			g.Median = own.Median
			g.Least = own.Least()
			g.Most = own.Most()
			g.StallMS = r.stall(g.Figure)
			g.Met = (g.AtMost == 0 || g.Median <= g.AtMost) && (g.AtLeast == 0 || g.Median >= g.AtLeast)
		}

		rows = append(rows, g)
	}

	return rows
}

// stall returns the machine's longest scheduling delay while a figure was measured. For the figure "a.b.c", the
// delay is in "machine.hiccup.b.max", or else in "machine.hiccup.a.max".
func (r *Report) stall(figure string) float64 {
	parts := strings.Split(figure, ".")

	for _, part := range [...]string{parts[1], parts[0]} {
		if f := r.Figure("machine.hiccup." + part + ".max"); f != nil {
			return f.Median
		}
	}

	return 0
}
