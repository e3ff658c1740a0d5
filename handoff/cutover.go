package handoff

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/protocol"
)

// maxShardTimeouts limits the time for a shard that still makes progress, in multiples of [Config].SessionTimeout.
const maxShardTimeouts = 10

// stallInterval is how long nothing must have arrived at the target for a session to count as stalled.
const stallInterval = time.Second

// yieldInterval is how long a session that only waits for running turns keeps the next one from beginning.
const yieldInterval = 250 * time.Millisecond

// follow drives the cutovers until the session has ended for every shard, or its stream has failed.
func (x *session) follow(ctx context.Context) {
	began := time.Now() // when work on the current shard began

	deadline := time.NewTimer(x.d.cfg.SessionTimeout)
	defer deadline.Stop()

	rested := time.NewTimer(0)
	defer rested.Stop()

	hurry := time.NewTimer(x.d.cfg.SessionTimeout / 2)
	defer hurry.Stop()

	stalls := time.NewTicker(stallInterval)
	defer stalls.Stop()

	blocked := time.NewTicker(yieldInterval)
	defer blocked.Stop()

	group := time.NewTicker(groupInterval(x.d.cfg.SessionTimeout))
	defer group.Stop()

	var soak <-chan time.Time

	for moved := 0; ; {
		if n := x.resumePacing(moved); n > moved {
			moved, began = n, time.Now()
			deadline.Reset(x.d.cfg.SessionTimeout)
			hurry.Reset(x.d.cfg.SessionTimeout / 2)
		}

		if x.d.hurried.Load() {
			x.hurry()
		}

		x.copySome()

		if rest := x.cutOverSome(); rest > 0 {
			rested.Reset(rest)
		}

		over, forwarding := x.progress()

		switch {
		case x.stream.cause() != nil, over && !forwarding:
			return
		case over && soak == nil:
			x.stage(Forwarding, nil)

			soak = time.After(x.d.cfg.Soak)
		}

		select {
		case <-x.wake:
		case <-rested.C:
		case <-group.C:
			x.releaseGroup()
		case <-stalls.C:
			x.reportBlocked()
		case <-blocked.C:
			x.yieldIfBlocked()
		case <-hurry.C:
			x.hurry()

			if list := x.blockingTurns(x.d.cfg.SessionTimeout / 4); len(list) > 0 {
				x.d.cfg.Logger.WarnContext(ctx, "handler is stuck; its process cannot move",
					"because", BusyText(list), "session", x.id, "to", x.to.Node)
			}
		case <-deadline.C:
			if rest := x.timeLeft(began); rest > 0 {
				deadline.Reset(rest)
			} else {
				x.unretryable.Store(true)
				x.retreat(x.overdue())
			}
		case <-soak:
			x.soaked()
		case <-ctx.Done():
			return
		}
	}
}

// cutOverSome starts as many cutovers as the pacer allows in flight. It returns the time to sleep, if the pacer
// requires that.
func (x *session) cutOverSome() (rest time.Duration) {
	for {
		if len(x.queue.remaining) == 0 && !x.next() {
			x.releaseGroup()

			return 0
		}

		now, load := time.Now(), x.d.cfg.Host.Load()

		x.mu.Lock()
		x.pace.load(load, now)
		n := min(x.pace.room(len(x.started)+x.blocks.members, x.bytes, now), len(x.queue.remaining))
		rest = x.pace.rest(now)
		x.mu.Unlock()

		if packed, packs := x.packSome(now); packs {
			n = packed
		} else if n > 0 {
			x.d.with(x.queue.shard, func(r *Replica, at Moment, out *Effects) {
				for _, addr := range x.queue.remaining[:n] {
					r.FlipAt(addr, at, out)
				}
			})
		}

		if n == 0 {
			return rest
		}

		x.queue.remaining = x.queue.remaining[n:]
	}
}

// timeLeft returns the time until the session times out: SessionTimeout after the target's last progress, but no
// later than the overall limit for a shard that started at began.
func (x *session) timeLeft(began time.Time) time.Duration {
	x.mu.Lock()
	defer x.mu.Unlock()

	return min(time.Until(x.arrived.Add(x.d.cfg.SessionTimeout)), time.Until(began.Add(maxShardTimeouts*x.d.cfg.SessionTimeout)))
}

// overdue returns the reason for aborting a session that has timed out.
func (x *session) overdue() string {
	why := "the session took longer than " + x.d.cfg.SessionTimeout.String()
	if list := x.blockingTurns(x.d.cfg.SessionTimeout / 4); len(list) > 0 {
		why += ": " + BusyText(list)
	}

	return why
}

// yieldIfBlocked lets the next session of the same class begin, if this one only waits for running turns. Their calls may be
// waiting for the shards of that session.
func (x *session) yieldIfBlocked() {
	x.mu.Lock()
	idle := len(x.queue.remaining)+len(x.queue.ready)+len(x.copies) == 0 && time.Since(x.arrived) >= yieldInterval
	x.mu.Unlock()

	if idle && !x.freed && len(x.blockingTurns(yieldInterval)) > 0 {
		x.free()
	}
}

// blockingTurns returns the turns that have run for at least some time and for which a session waits, the longest first: their
// processes cannot be cut over before they have ended.
func (x *session) blockingTurns(least time.Duration) []Busy {
	x.mu.Lock()
	open := slices.Collect(maps.Keys(x.open))
	x.mu.Unlock()

	var list []Busy

	now := x.d.cfg.Moment().Now
	for _, shard := range open {
		x.d.Inspect(shard, func(r *Replica) { list = append(list, r.RunningTurns(now, least)...) })
	}

	list = slices.DeleteFunc(list, func(b Busy) bool { return !b.BlocksCutover() })
	slices.SortFunc(list, longestFirst)

	return list
}

// reportBlocked passes the turns for which a stalled session waits to the host.
func (x *session) reportBlocked() {
	x.mu.Lock()
	open := slices.Collect(maps.Keys(x.open))
	stalled := time.Since(x.arrived) >= stallInterval
	x.mu.Unlock()

	if !stalled || x.d.cfg.Blocked == nil {
		return
	}

	var list []StuckTurn

	now := x.d.cfg.Moment().Now
	for _, shard := range open {
		x.d.Inspect(shard, func(r *Replica) { list = append(list, r.Blocking(now)...) })
	}

	if len(list) > 0 {
		x.d.cfg.Blocked(list)
	}
}

// hurry turns pacing off, because a deadline is near.
func (x *session) hurry() {
	x.releaseGroup()

	x.mu.Lock()
	defer x.mu.Unlock()

	if !x.pace.hurry {
		x.pace.hurry = true
		x.fired(GaveUp)
	}
}

// resumePacing returns the number of shards that have moved. If that exceeds the argument before, the caller
// restarts the session's timeout, so resumePacing undoes [session.hurry], unless the node must stop soon.
func (x *session) resumePacing(before int) int {
	x.mu.Lock()
	defer x.mu.Unlock()

	if x.done.Shards > before && !x.d.hurried.Load() {
		x.pace.hurry = x.unpaced
	}

	return x.done.Shards
}

// next refills the queue with postponed processes, or else with the processes of the next shard. It reports false if
// there are none.
func (x *session) next() bool {
	x.mu.Lock()
	defer x.mu.Unlock()

	for len(x.queue.remaining) == 0 {
		switch {
		case len(x.queue.postponed) > 0:
			x.queue.takePostponed()
		case len(x.queue.ready) > 0 && !x.outrunsStore():
			x.queue.takeReady()
			paced := !x.pace.hurry

			x.mu.Unlock() // Inspect takes the shard's lock, which must not be taken while x.mu is held
			x.d.Inspect(x.queue.shard, func(r *Replica) {
				x.queue.remaining = r.Unlocal()
				x.queue.packable = x.d.cfg.Packer != nil && r.Packs()

				if paced {
					x.joinGroup(r)
				}
			})
			x.mu.Lock()
		default:
			return false
		}
	}

	return true
}

// progress reports whether the session has ended for every shard, and whether a shard still forwards late
// requests. Once all processes run on the target, it lets the next session begin without waiting for Raft.
func (x *session) progress() (over, forwarding bool) {
	x.mu.Lock()
	over = len(x.open) == 0
	commits, moving := !over || x.done.Shards > 0, false

	for _, moving = range x.open {
		if moving {
			break
		}
	}
	x.mu.Unlock()

	if !moving && !x.freed {
		x.freed = true
		x.free()

		if commits { // otherwise every shard was aborted
			x.stage(Committing, nil)
		}
	}

	return over, over && slices.ContainsFunc(x.shards, func(shard segue.ShardID) (forwards bool) {
		x.d.Inspect(shard, func(r *Replica) { forwards = r.Role() == Forwarding && r.Session().ID == x.id })

		return forwards
	})
}

// soaked ends the forwarding of late requests.
func (x *session) soaked() {
	for _, shard := range x.shards {
		x.d.with(shard, func(r *Replica, _ Moment, out *Effects) { r.Soaked(x.id, out) })
	}
}

func (x *session) retreat(why string) {
	for _, shard := range x.shards {
		x.d.with(shard, func(r *Replica, _ Moment, out *Effects) { r.Retreat(x.id, why, false, out) })
	}
}

// queueShard queues a shard whose cutovers may start. The caller holds the shard's lock.
func (x *session) queueShard(shard segue.ShardID) {
	x.mu.Lock()
	defer x.mu.Unlock()

	x.queue.ready = append(x.queue.ready, shard)
	x.notify()
}

// frozen starts timing the pauses of processes. The caller holds the shard's lock.
func (x *session) frozen(shard segue.ShardID, list []Effect) {
	now := time.Now()

	x.mu.Lock()
	defer x.mu.Unlock()

	for i := range list {
		x.started[list[i].Process] = inFlight{shard: shard, since: now}
	}
}

// recordSent counts the record of a cutover as in flight. The caller holds the shard's lock.
func (x *session) recordSent(shard segue.ShardID, addr segue.Address, bytes int) {
	x.mu.Lock()
	defer x.mu.Unlock()

	x.copied(addr)

	f, timed := x.started[addr]
	if !timed { // the timing ended while the process was being encoded
		f = inFlight{shard: shard, since: time.Now()}
	}

	f.bytes = bytes
	x.started[addr] = f
	x.bytes += bytes
}

// active stops timing a process that now runs on the target or, in a pairing, is stored there. It reports false if
// the process was not in flight.
func (x *session) active(addr segue.Address, now time.Time) bool {
	x.mu.Lock()
	f, ok := x.started[addr]

	if !ok {
		x.mu.Unlock()

		return false
	}

	pause := now.Sub(f.since)
	x.pace.took(pause, f.bytes, 1, now)
	x.bytes -= f.bytes
	delete(x.started, addr)
	x.mu.Unlock()

	x.record(1, f.bytes, pause, now)

	return true
}

// record counts n processes that have reached the target, each with the given size and pause.
func (x *session) record(n, bytes int, pause time.Duration, now time.Time) {
	x.mu.Lock()
	x.arrived = now

	for range n {
		x.done.addProcess(bytes, pause)
		if !x.pairs {
			x.unsentStats.pauses.Add(pause)
		}
	}
	x.mu.Unlock()

	for i := 0; i < n && !x.pairs && x.d.cfg.Trace.Flipped != nil; i++ {
		x.d.cfg.Trace.Flipped(pause, bytes)
	}
}

// ended notes that the session is over for a shard. The caller holds the shard's lock.
func (x *session) ended(shard segue.ShardID, outcome string) {
	x.mu.Lock()
	defer x.mu.Unlock()

	delete(x.open, shard)

	if outcome == protocol.OutcomeCommitted {
		x.done.Shards++
	} else {
		for _, c := range slices.Clone(x.copies) { // stop this shard's chunked copies, which count against maxCopies
			if c.shard == shard {
				x.copied(c.addr)
			}
		}

		for addr, f := range x.started {
			if f.shard == shard {
				x.bytes -= f.bytes
				delete(x.started, addr)
			}
		}

		for key := range x.blocks.flights {
			if key.shard == shard {
				x.dropBlock(key)
			}
		}
	}

	x.notify()
}

// postpone queues processes whose cutover was postponed. The caller holds the shard's lock.
func (x *session) postpone(list []Effect) {
	for i := range list {
		x.cancelCutover(list[i].Process)
	}

	x.mu.Lock()
	defer x.mu.Unlock()

	x.queue.postponed = append(x.queue.postponed, list...)
}

// cancelCutover notes that a process is not cut over after all. The caller holds the shard's lock.
func (x *session) cancelCutover(addr segue.Address) {
	x.mu.Lock()
	defer x.mu.Unlock()

	x.copied(addr)
	x.bytes -= x.started[addr].bytes
	delete(x.started, addr)
	x.notify()
}
