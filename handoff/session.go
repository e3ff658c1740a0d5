package handoff

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/wire"
)

// session is the source side of one run of the protocol: some shards, one
// target, one stream.
type session struct {
	d      *Driver
	id     segue.SessionID
	to     Peer
	class  sessionClass
	shards []segue.ShardID // the shards that the session covers
	bakes  bool            // the source stays as the mirror after the commit
	pairs  bool            // the session is a pairing, so the owner does not change
	stream *stream
	wake   chan struct{} // signals a change of the fields below
	// unpaced is set if speed was requested at the cost of call latency.
	unpaced bool

	standby     bool        // the pairing replaces a mirror, and stays unlogged until its copy is complete
	unretryable atomic.Bool // the session failed in a way that a retry with the same standby would repeat

	// onStage is the callback for stage changes that [Trace].Session returned. Only the goroutine of [session.run]
	// uses it.
	onStage func(next Role, done Progress, failed error)

	queue cutoverQueue
	freed bool // another session of the same class may begin; only [session.follow] uses it

	mu          sync.Mutex // guards the fields below
	commits     []ShardTally
	switches    []MirroredShard
	open        map[segue.ShardID]bool // shards whose session has not ended; false once the commit is proposed
	done        Progress
	started     map[segue.Address]inFlight
	bytes       int       // total size of the records in flight
	arrived     time.Time // when the target last acknowledged progress
	unsentStats sessionStats
	pace        pacer
	blocks      blockState
	copies      []*precopy // large processes that are sent in chunks, in sending order
}

// inFlight is a process that was frozen here and that the target has not confirmed yet.
type inFlight struct {
	shard segue.ShardID
	since time.Time
	bytes int
}

// start begins a session over shards; each of them has the same target. It
// reports false if none of them can move now.
func (d *Driver) start(id segue.SessionID, w sessionKey, shards []segue.ShardID) bool {
	x := &session{
		d: d, id: id, to: w.to, bakes: w.bake, pairs: w.pair, wake: make(chan struct{}, 1), open: map[segue.ShardID]bool{},
		started: map[segue.Address]inFlight{}, pace: pacer{most: d.cfg.Window, budget: d.cfg.LatencyBudget}, standby: w.standby,
		blocks: blockState{flights: map[blockKey]*blockFlight{}, cost: firstPackCost}, class: w.class(),
	}
	x.pace.fire = x.fired
	x.stream = newStream(x, farEnd{d: d, peer: w.to, session: id})
	about := x.about()

	var epochs []ShardEpoch

	for _, shard := range shards {
		s := d.slots[shard]

		d.with(shard, func(r *Replica, _ Moment, out *Effects) {
			if !r.Audit(out) { // a later abort for the loss would end the mirror, which may have the missing process
				return
			}

			to := r.View().Assigned
			if w.pair {
				to = r.View().AssignedMirror
			}

			if (w.standby && r.ReplaceMirror(about, out)) || (!w.standby && to == w.to && r.Move(about)) {
				s.links[id] = x.stream
				x.shards = append(x.shards, shard)
				x.open[shard] = true
				epochs = append(epochs, ShardEpoch{Shard: shard, Epoch: r.View().Epoch})
				x.unpaced = x.unpaced || r.View().Unpaced
			}
		})
	}

	if len(epochs) == 0 {
		return false
	}

	x.pace.hurry = x.unpaced
	x.stream.far.shards = x.shards

	d.mu.Lock()
	d.sessions[x.class] = x

	if w.pair {
		d.served[x.stream] = true
		x.stream.drained = func() { d.drained(x.shards) }
	}
	d.mu.Unlock()

	if !d.spawn(func(ctx context.Context) { x.run(ctx, epochs) }) {
		x.unlink(errClosed)
		x.unregister()
	}

	return true
}

// about returns the session as the log records it.
func (x *session) about() Session {
	return Session{ID: x.id, From: x.d.cfg.Self, To: x.to, Bake: x.bakes, Pair: x.pairs}
}

// run drives a session from its proposal to Raft until its end.
func (x *session) run(ctx context.Context, epochs []ShardEpoch) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer x.unregister()

	x.begin()

	began := time.Now()
	log := x.d.cfg.Logger.With("session", x.id, "to", x.to.Node)

	if err := x.establish(ctx, epochs); err != nil {
		log.WarnContext(ctx, "session did not start", "shards", len(x.shards), "err", err)
		x.retreat("the session did not start: " + err.Error())
		x.unlink(err)
		x.settle(ctx)
		x.stage(Idle, err)

		return
	}

	established := time.Now()

	x.stage(Flipping, nil)
	x.follow(ctx)
	log.DebugContext(ctx, "session ended", "shards", len(x.shards), "established", established.Sub(began), "took", time.Since(began))

	err := x.stream.cause()
	if err != nil {
		log.WarnContext(ctx, "session lost its stream", "err", err)
	}

	x.bake(ctx)
	x.unlink(errClosed)
	x.settle(ctx)
	x.stage(Idle, err)
}

// establish opens the session and its stream.
func (x *session) establish(ctx context.Context, epochs []ShardEpoch) error {
	limit := x.d.cfg.OpenTimeout + x.d.cfg.DiskAllowance()
	if x.toMirror() {
		limit += maxPatience
	}

	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	opened, err := x.propose(ctx, epochs)
	for i, e := range epochs {
		if err != nil || !opened[i] {
			x.d.with(e.Shard, func(r *Replica, _ Moment, out *Effects) { r.Refused(x.id, out) })
		}
	}

	if err != nil {
		return err
	}

	hellos, err := x.hellos(ctx) // before the dial, because the target does not wait long for HELLO
	if err != nil || len(hellos) == 0 {
		return err
	}

	return x.greet(ctx, hellos)
}

// propose asks Raft to open the session, retries until the outcome is known, and reports for which shards it is
// open.
func (x *session) propose(ctx context.Context, epochs []ShardEpoch) ([]bool, error) {
	if x.standby {
		return slices.Repeat([]bool{true}, len(epochs)), nil // an unlogged pairing is proposed after its copy, by switchAll
	}

	for {
		opened, err := x.d.cfg.Arbiter.Open(ctx, x.about(), epochs)
		if err == nil {
			return opened, nil
		}

		if !clock.Pause(ctx, proposeRetry) {
			return nil, fmt.Errorf("open: %w", err)
		}
	}
}

// hellos waits until each shard that is still in the session has queued its HELLO frame, and returns those shards.
// A replica queues that frame when the local log shows the session or, for an unlogged pairing, at once.
func (x *session) hellos(ctx context.Context) ([]segue.ShardID, error) {
	var shards []segue.ShardID

	for {
		shards = append(shards, x.stream.takeHellos()...)

		x.mu.Lock()
		want := len(x.open)
		x.mu.Unlock()

		if len(shards) >= want {
			return shards, nil
		}

		select {
		case <-x.wake:
		case <-x.stream.ready:
		case <-ctx.Done():
			return nil, fmt.Errorf("the session did not appear in the local log: %w", context.Cause(ctx))
		}
	}
}

// greet sends HELLO, waits for WELCOME and starts the stream.
func (x *session) greet(ctx context.Context, shards []segue.ShardID) error {
	index := uint64(0)
	for _, shard := range shards {
		x.d.Inspect(shard, func(r *Replica) { index = max(index, r.Session().Index) })
	}

	hello, err := frame.AppendBody(nil, wire.Hello, &frame.HelloBody{
		Session: x.id, Shards: shards, Index: index, FromInc: x.d.cfg.Self.Inc, ToInc: x.to.Inc,
		Manifest: x.d.cfg.Host.Manifest(),
	})
	if err != nil {
		return fmt.Errorf("hello: %w", err)
	}

	l, answer, err := x.connect(ctx, hello)
	if err != nil {
		return err
	}

	err = x.welcomed(ctx, answer, shards)
	if err == nil && x.standby {
		err = x.standbyReady(&answer)
	}

	if err == nil {
		err = x.attach(l, answer)
	}

	if err != nil {
		l.end(nil)
	}

	return err
}

// welcomed checks what the target answered.
func (x *session) welcomed(ctx context.Context, w frame.WelcomeBody, shards []segue.ShardID) error {
	why := w.Refused

	if why == "" && w.Session != x.id {
		return fmt.Errorf("the target responded for session %d: %w", w.Session, segue.ErrBadRequest)
	}

	if why == "" {
		err := x.d.agree(x.id, x.to, w.Manifest, shards)
		if err == nil {
			err = x.permit(ctx)
		}

		if errors.Is(err, segue.ErrRetry) {
			return err
		} else if err != nil {
			why = err.Error()
		}
	}

	if why == "" {
		return nil
	}

	x.d.cfg.Logger.WarnContext(ctx, "target cannot take the shards", "session", x.id, "to", x.to.Node, "why", why)

	for _, shard := range shards {
		x.d.with(shard, func(r *Replica, _ Moment, out *Effects) { r.Retreat(x.id, why, true, out) })
	}

	return fmt.Errorf("the target cannot take the shards: %s", why)
}

// attach starts the two directions of the stream and lets the replicas begin.
func (x *session) attach(l *resumableConn, w frame.WelcomeBody) error {
	d := x.d
	l.silence, l.heard = d.cfg.Silence, time.Time{}

	if !d.spawn(func(ctx context.Context) { x.carry(ctx, l) }) {
		return errClosed // the driver is stopping
	}

	for _, shard := range w.Shards {
		if slices.Contains(x.shards, shard) {
			f := Frame{Kind: FrameWelcome, Session: x.id, Shard: shard, Index: w.Index}
			d.with(shard, func(r *Replica, at Moment, out *Effects) { r.Frame(&f, at, out) })
		}
	}

	return nil
}

// carry runs the stream's reader and writer until the stream ends.
func (x *session) carry(ctx context.Context, l *resumableConn) {
	x.stream.resumable(ctx, l, func(received uint64) (net.Conn, uint64, error) { return x.redial(ctx, received) })

	var writer sync.WaitGroup
	defer writer.Wait()

	writer.Go(func() { x.stream.write(ctx, l) })

	x.stream.fail(x.d.read(l, scope{x.id, x.shards, x.d.cfg.Shards}, x.frames))
	x.notify()
}

// frames handles frames received from the target.
func (x *session) frames(list []Frame) error {
	now, news := time.Now(), false

	for i := range list {
		switch f := &list[i]; f.Kind { //nolint:exhaustive // only the replica acts on other frame kinds
		case FrameActive:
			news = x.active(f.Process, now) || news
		// A mirror confirms every write. Only its first confirmation of a process ends that process's transfer;
		// for later ones, active returns false.
		case FrameConfirm:
			if f.Process != (segue.Address{}) {
				x.stream.noteConfirm(f.Shard)
			}

			news = x.active(f.Process, now) || news
		case FrameCredit:
			x.credit(f.Process)
		case FrameChecked, FrameTaken:
			if f.Kind == FrameTaken && x.pairs {
				x.stream.noteConfirm(f.Shard)
			}

			x.blockStep(f, now)
		}
	}

	if news {
		x.notify()
	}

	return x.d.deliver(list)
}

// unregister takes the session out of the driver.
func (x *session) unregister() {
	x.free()

	x.d.mu.Lock()
	delete(x.d.served, x.stream)
	x.d.mu.Unlock()

	for _, shard := range x.shards {
		s := x.d.slots[shard]

		mu := s.lock()
		delete(s.links, x.id)
		mu.Unlock()
	}
}

// free lets another session of the same class begin.
func (x *session) free() {
	x.d.mu.Lock()
	if x.d.sessions[x.class] == x {
		delete(x.d.sessions, x.class)
	}
	x.d.mu.Unlock()

	x.d.nudge()
}

// unlink ends the stream and tells the replicas.
func (x *session) unlink(err error) {
	x.stream.fail(err)

	for _, shard := range x.shards {
		x.d.with(shard, func(r *Replica, _ Moment, out *Effects) { r.Unlinked(x.id, x.stream.cause(), out) })
	}
}

func (x *session) notify() {
	select {
	case x.wake <- struct{}{}:
	default:
	}
}
