package protocol

import (
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// A StuckTurn is a long-running turn that keeps a process from leaving its owner.
type StuckTurn struct {
	Process segue.Address
	Turn    uint64
	Ver     uint64 // of the state before the turn
	For     time.Duration
	// Writes is true if the turn may have changed acknowledged state.
	Writes bool
	// Unwanted is true for a query whose deadline has passed.
	Unwanted bool
	// Expired is true for any request whose deadline has passed.
	Expired bool
	// Timer is true if the turn has no caller.
	Timer bool
	// Mirror holds version Ver of the process; zero if no node does.
	Mirror view.Peer
	// Blocks is true if the shard has a target and waits for this turn.
	Blocks bool

	// Discard is true if an operator's reset of the process waits for this turn.
	Discard bool
}

// Stuck returns the owner's turns that have run for at least the given time.
func (r *Replica) Stuck(now int64, least time.Duration) []StuckTurn {
	var list []StuckTurn

	for p := range r.running() {
		if p.mode == Local && now-p.running.began >= int64(least) {
			list = append(list, r.stuckTurn(p, now))
		}
	}

	return list
}

// Blocking returns the running turns for which a cutover waits.
func (r *Replica) Blocking(now int64) []StuckTurn {
	var list []StuckTurn

	for p := range r.running() {
		if r.role == Flipping && p.wantCutover && p.mode == Local {
			list = append(list, r.stuckTurn(p, now))
		}
	}

	return list
}

func (r *Replica) stuckTurn(p *process, now int64) StuckTurn {
	c := p.running
	expired := c.expired(now)

	return StuckTurn{
		Process: p.addr, Turn: p.turn, Ver: p.ver, For: time.Duration(now - c.began),
		Writes: p.exists && c.numbered(), Mirror: r.view.Mirror, Blocks: r.view.Assigned != view.Peer{},
		Unwanted: expired && !c.numbered(), Expired: expired, Timer: c.timer != "", Discard: p.awaitsReset(now),
	}
}

// Abandon stops waiting for a turn, whose outcome is then ignored, as after a crash. If the turn writes, the
// process continues from sealed, which must hold the state before the turn. If sealed has no bytes, the process is
// lost, which Abandon reports. The loss is not recorded if a queued reset recreates the process at once.
func (r *Replica) Abandon(t *StuckTurn, sealed record.Sealed, at Moment, out *Effects) (lost bool) {
	p := r.procs[t.Process]
	if p == nil || p.turn != t.Turn || p.work != workTurn || p.mode != Local {
		return false
	}

	c := p.running
	p.turn = 0
	p.work = workNone
	p.running = nil

	c.refuse(segue.ErrOutcomeUnknown.Code(), "the handler did not return before its process had to move", out)

	if c.numbered() { // the stuck handler may still modify the state, so the host must stop using it
		out.add(Effect{Kind: EffectDrop, Process: p.addr})
	}

	switch {
	case !t.Writes:
	case sealed.Bytes != nil:
		out.add(Effect{Kind: EffectRestore, Process: p.addr, Record: sealed})
	default:
		r.setExists(p, false)
		p.lost, lost = true, true

		if !r.startReset(p, at, out) {
			r.Lose(p.addr, out)
		}
	}

	if p.wantCutover && r.role == Flipping && !r.swaps() {
		r.source.rescued = append(slices.Clip(r.source.rescued), p.addr)
	}

	if p.turn == 0 {
		r.unlist(p, out)
		r.resume(p, at, out)
	}

	return lost
}

// awaitsReset reports whether the mailbox of p has a reset whose caller still waits.
func (p *process) awaitsReset(now int64) bool {
	return slices.ContainsFunc(p.queue, func(c *call) bool { return c.req.Body.Resets() && !c.expired(now) })
}

// startReset recreates a lost process if its reset is queued, and reports whether it did. That turn precedes a
// pending cutover, after which the new owner would record the loss.
func (r *Replica) startReset(p *process, at Moment, out *Effects) bool {
	if !p.awaitsReset(at.Now) {
		return false
	}

	cutover := p.wantCutover
	p.wantCutover = false
	r.start(p, at, out)
	p.wantCutover = cutover

	return !p.lost
}

// pausedAfterHang reports whether p must run no turns until it has been sent, because this session has abandoned
// one of its turns. A large process normally serves while its chunks are copied, but another stuck turn would
// restart that copy.
func (r *Replica) pausedAfterHang(p *process) bool {
	return slices.Contains(r.source.rescued, p.addr) && r.fits(p) && !p.paired
}

// Busy is a running turn. It does not include the message's content.
type Busy struct {
	Process segue.Address
	Message string // its name, or that of the timer that fired
	For     time.Duration
	// Expired counts the application's requests, running or queued, whose deadline has passed.
	Expired int
	// Waited is how long the application's next request or timer has been queued; 0 if there is none.
	Waited time.Duration

	local bool // the process cannot be cut over until the turn has ended
}

// String formats the process, message and duration.
func (b Busy) String() string {
	return fmt.Sprintf("%s has been running %q for %v", b.Process, b.Message, b.For.Round(time.Millisecond))
}

// RunningTurns returns the turns that have run for some time.
func (r *Replica) RunningTurns(now int64, least time.Duration) []Busy {
	var list []Busy

	for p := range r.running() {
		if now-p.running.began < int64(least) {
			continue
		}

		what := p.running.req.Body.Name
		if p.running.timer != "" {
			what = "timer " + p.running.timer
		}

		b := Busy{Process: p.addr, Message: what, For: time.Duration(now - p.running.began), local: p.mode == Local && !p.paired}

		if i := slices.IndexFunc(p.queue, (*call).ofService); i >= 0 && p.queue[i].began != 0 {
			b.Waited = time.Duration(now - p.queue[i].began)
		}

		b.Expired = p.countExpired(now)
		list = append(list, b)
	}

	return list
}

// countExpired counts the running and queued requests whose callers have stopped waiting.
func (p *process) countExpired(now int64) (n int) {
	if p.running.ofService() && p.running.expired(now) {
		n++
	}

	for _, c := range p.queue {
		if c.ofService() && c.expired(now) {
			n++
		}
	}

	return n
}

// BlocksCutover reports whether the process cannot be cut over until the turn has ended.
func (b Busy) BlocksCutover() bool { return b.local }
