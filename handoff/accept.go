package handoff

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/internal/wire"
)

// Serve runs the target side of a session until it ends. It closes conn, which must be
// authenticated as peer.
func (d *Driver) Serve(ctx context.Context, conn net.Conn, peer segue.NodeID) {
	err := d.serve(ctx, conn, peer)
	_ = conn.Close()

	if err != nil {
		d.cfg.Logger.DebugContext(ctx, "handoff stream ended", "from", peer, "err", err)
	}
}

func (d *Driver) serve(ctx context.Context, conn net.Conn, peer segue.NodeID) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	l := newResumableConn(conn, d.cfg.Silence)
	l.greeted = true

	if d.cfg.Blame != nil {
		l.greeting = d.cfg.OpenTimeout / 2
	}

	t, payload, err := wire.ReadOne(l)
	if err != nil {
		return fmt.Errorf("hello: %w", err)
	}

	if t == wire.Resume {
		return d.resume(ctx, conn, peer, payload)
	}

	hello, err := decodeHello(t, payload, len(d.slots))
	if err != nil {
		return err
	}

	from := Peer{Node: peer, Inc: hello.FromInc}

	// A source that repeats HELLO must resume the stream of the first one instead.
	id := greeting{from, hello.Session}
	if !d.beginGreeting(id) {
		return fmt.Errorf("repeated hello for session %d: %w", hello.Session, segue.ErrRetry)
	}

	defer d.endGreeting(id)

	if err := d.ready(ctx, l, from, hello); err != nil {
		return err
	}

	st, ready, standby := d.join(from, hello)
	st.drained = func() { d.drained(hello.Shards) }
	st.resumable(ctx, l, func(received uint64) (net.Conn, uint64, error) { return d.await(ctx, st, l, received) })

	d.mu.Lock()
	d.served[st] = true
	d.mu.Unlock()

	defer d.leave(hello, st)

	welcome, err := frame.AppendBody(nil, wire.Welcome, &frame.WelcomeBody{
		Session: hello.Session, Shards: ready, Index: d.appliedIndex(), Manifest: d.cfg.Host.Manifest(), Standby: standby,
	})
	if err != nil {
		return err
	}

	st.sendRaw(welcome)

	l.heard, l.greeted = time.Time{}, true

	writer := make(chan struct{})

	go func() {
		defer close(writer)
		st.write(ctx, l)
	}()

	in := intake{d: d, declined: map[segue.ShardID]bool{}}
	err = d.read(l, scope{hello.Session, hello.Shards, d.cfg.Shards}, func(list []Frame) error { return d.fromSource(st, in.filter(list)) })
	st.fail(err)
	cancel()
	<-writer

	return err
}

// A greeting identifies the HELLO of a session.
type greeting struct {
	from    Peer
	session segue.SessionID
}

// beginGreeting records that a HELLO is being served. It reports false if the same one already is.
func (d *Driver) beginGreeting(g greeting) bool {
	d.mu.Lock()
	defer d.mu.Unlock()

	repeated := d.greetings[g]
	d.greetings[g] = true

	return !repeated
}

func (d *Driver) endGreeting(g greeting) {
	d.mu.Lock()
	defer d.mu.Unlock()

	delete(d.greetings, g)
}

// drained tells the replicas of the shards that their stream, which was full, has capacity again.
func (d *Driver) drained(shards []segue.ShardID) {
	for _, shard := range shards {
		d.with(shard, func(r *Replica, at Moment, out *Effects) { r.Drained(at, out) })
	}
}

func decodeHello(t wire.FrameType, payload []byte, shards int) (frame.HelloBody, error) {
	if t != wire.Hello {
		return frame.HelloBody{}, fmt.Errorf("unexpected first frame %s: %w", t, segue.ErrBadRequest)
	}

	hello, err := frame.DecodeBody[frame.HelloBody](t, payload)
	if err != nil {
		return frame.HelloBody{}, err
	}

	for _, s := range hello.Shards {
		if int(s) >= shards {
			return frame.HelloBody{}, fmt.Errorf("hello for shard %d of %d: %w", s, shards, segue.ErrBadRequest)
		}
	}

	return hello, nil
}

// ready waits until the local log shows the session, and negotiates the encoding of processes. If the negotiation
// fails, it sends the reason to the source.
func (d *Driver) ready(ctx context.Context, l *resumableConn, from Peer, hello frame.HelloBody) error {
	wait, cancel := context.WithTimeout(ctx, d.cfg.OpenTimeout+d.cfg.DiskAllowance())
	defer cancel()

	why := ""

	switch err := d.Reached(wait, hello.Index); {
	case err != nil:
		return err // no refusal is sent, because the source has its own OpenTimeout
	case hello.ToInc != d.cfg.Self.Inc:
		return fmt.Errorf("hello for incarnation %d, but this node is incarnation %d: %w", hello.ToInc, d.cfg.Self.Inc, segue.ErrFenced)
	}

	if err := d.agree(hello.Session, from, hello.Manifest, hello.Shards); err != nil {
		why = err.Error()
	}

	if why == "" {
		return nil
	}

	refusal, err := frame.AppendBody(nil, wire.Welcome, &frame.WelcomeBody{Session: hello.Session, Refused: frame.Clip(why)})
	if err != nil {
		return err
	}

	if _, err := l.Write(refusal); err != nil {
		return fmt.Errorf("refuse: %w", err)
	}

	return fmt.Errorf("refused a session from %s: %s", from.Node, why)
}

// join links the replicas of a session to a new stream, and returns the shards that are ready to receive. It skips
// a shard that already has a stream for the session, or whose log does not show the session as opened by that
// peer. An unlogged pairing needs no log entry; standby reports whether the session is such a pairing.
func (d *Driver) join(from Peer, hello frame.HelloBody) (st *stream, ready []segue.ShardID, standby bool) {
	st = newStream(nil, farEnd{d: d, peer: from, session: hello.Session, shards: hello.Shards})

	d.mu.Lock()
	// This node's next session needs a higher ID, and the ID of an unlogged pairing may never appear in the log.
	d.lastID = max(d.lastID, hello.Session)
	d.mu.Unlock()

	for _, shard := range hello.Shards {
		s := d.slots[shard]
		f := Frame{Kind: FrameHello, Session: hello.Session, Shard: shard, Index: hello.Index}

		d.with(shard, func(r *Replica, at Moment, out *Effects) {
			if v := r.View().Session; v.ID == hello.Session && v.From == from && s.links[v.ID] == nil {
				s.links[v.ID] = st
				r.Frame(&f, at, out)
			}

			if d.cfg.Switcher != nil && hello.Session > r.View().LastSession {
				standby = true

				if s.links[hello.Session] == nil && r.StandBy(Session{ID: hello.Session, From: from, To: d.cfg.Self, Pair: true}, out) {
					s.links[hello.Session] = st
				}
			}
		})
	}

	return st, st.takeHellos(), standby
}

// leave unlinks the replicas from their stream.
func (d *Driver) leave(hello frame.HelloBody, st *stream) {
	d.mu.Lock()
	delete(d.served, st)
	d.mu.Unlock()

	for _, shard := range hello.Shards {
		s := d.slots[shard]

		d.with(shard, func(r *Replica, _ Moment, out *Effects) {
			if s.links[hello.Session] == st {
				delete(s.links, hello.Session)
				r.Unlinked(hello.Session, st.cause(), out)
			}
		})
	}
}

func (d *Driver) fromSource(st *stream, list []Frame) error {
	for i := range list {
		if list[i].Kind == FrameConfirm {
			st.noteConfirm(list[i].Shard)
		}
	}

	return d.deliver(list)
}

func (d *Driver) appliedIndex() uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()

	return d.applied
}
