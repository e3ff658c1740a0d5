package handoff

import (
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/handoff/internal/protocol"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// dispatchAll executes a replica's effects in order, batching consecutive effects of one kind. The caller holds
// the shard's lock, so slow work is only queued.
func (d *Driver) dispatchAll(s *slot, list Effects) {
	home := s.home.Load().shard
	for i := range list {
		list[i].Shard = home
	}

	for len(list) > 0 {
		n := 1
		for n < len(list) && list[n].Kind == list[0].Kind {
			n++
		}

		d.dispatch(s, list[:n])
		list = list[n:]
	}
}

// dispatch executes effects of one kind.
func (d *Driver) dispatch(s *slot, list Effects) {
	switch list[0].Kind {
	case EffectRun, EffectActivate, EffectPiece, EffectMerge, EffectRestore, EffectDrop, EffectReply, EffectRefuse, EffectRedirect:
		d.cfg.Host.Do(list, s.replica.BorrowView())
	case EffectFreeze:
		if x := d.session(s, s.replica.Session().ID); x != nil {
			x.frozen(s.shard, list)
		}

		d.cfg.Host.Do(list, sessionView(s.replica))
	case EffectStill:
		if x := d.session(s, s.replica.Session().ID); x != nil {
			x.frozen(s.shard, list)
		}
	case EffectLater:
		if x := d.session(s, s.replica.Session().ID); x != nil {
			x.postpone(list)
		}
	case EffectPieces, EffectSend, EffectFlipping, EffectCommit, EffectAbort, EffectQuarantine, EffectLost, EffectEnded, EffectOutOfSync,
		EffectAnnounce, EffectPack, EffectCheck:
		for i := range list {
			d.dispatchEffect(s, &list[i])
		}
	}
}

// sessionView returns the log's view of the replica's shard, with the replica's session added if it is unlogged.
// The host needs the session to know for which target it encodes.
func sessionView(r *Replica) *view.View {
	v := r.BorrowView()
	if r.Unlogged() {
		v = new(*v)
		v.Session = r.Session()
	}

	return v
}

// dispatchEffect executes an effect that concerns a session.
func (d *Driver) dispatchEffect(s *slot, e *Effect) {
	switch e.Kind { //nolint:exhaustive // dispatch handles the other effect kinds itself
	case EffectPieces:
		if x := d.session(s, s.replica.Session().ID); x != nil {
			x.chunks(s.shard, e.Process)
		}
	case EffectPack:
		if x := d.session(s, e.Session); x != nil {
			x.packing(e.Packing)
		}

		d.cfg.Packer.Pack(e.Packing, sessionView(s.replica))
	case EffectCheck:
		d.cfg.Packer.Check(e.Arrival)
	case EffectSend:
		d.dispatchFrame(s, e)
	case EffectFlipping:
		if x := d.session(s, e.Session); x != nil {
			x.queueShard(s.shard)
		}
	case EffectCommit:
		// Barred marks a commit that had to wait for writes to the store, which only a target's commit does. The
		// replica's role may have changed during the wait, so it cannot be used to decide this.
		if e.Barred {
			d.claim(s, e)
		} else if s.replica.Unlogged() {
			d.logStandby(s, e.Session)
		} else if x := d.session(s, e.Session); x != nil {
			x.commit(ShardTally{Shard: s.shard, Tally: e.Tally})
		} else {
			d.claim(s, e)
		}
	case EffectAbort:
		if s.replica.BorrowView().Session.To == d.cfg.Self {
			d.decline(s.shard, e.Session, e.Detail)
		} else if s.replica.Unlogged() {
			d.withdraw(s, *e)
		} else {
			d.abort(s.shard, *e)
		}
	case EffectQuarantine:
		d.quarantine(s, *e)
	case EffectAnnounce:
		d.announce(s, e)
	case EffectLost: // the replica keeps the loss until [Driver.recordLosses] proposes it
	case EffectEnded:
		d.ended(s, e)
	case EffectOutOfSync:
		d.outOfSync(s, e)
	}
}

// session returns the session with that ID if this node is its source, or else nil.
func (d *Driver) session(s *slot, id segue.SessionID) *session {
	if l := s.links[id]; l != nil {
		return l.source
	}

	return nil
}

func (d *Driver) dispatchFrame(s *slot, e *Effect) {
	if x := d.slots[e.Frame.Shard]; x != s && x.home.Load() == s.home.Load() {
		// The frame answers a request that arrived while its process was quarantined. The request's stream is
		// linked to the slot that the process had then, not to that of its home shard.
		s = x
	}

	l := s.links[e.Session]
	if l == nil {
		return // the stream has ended, and the waiting callers were notified
	}

	if e.Frame.Kind == FrameFlip && l.source != nil {
		l.source.recordSent(s.shard, e.Frame.Process, len(e.Frame.Record.Bytes))
	}

	if e.Frame.Kind == FramePiece && l.source != nil {
		l.source.sent(e.Frame)
	}

	if e.Frame.Block != nil && l.source != nil {
		l.source.blockStep(e.Frame, time.Now())
	}

	if s.replica.NeedsConfirm(e.Frame.Kind) {
		l.expectConfirm(s.shard, frame.Size(e.Frame))
	}

	l.send(e.Frame)
}

// ended notes that the session of a shard is over.
func (d *Driver) ended(s *slot, e *Effect) {
	b := &s.moves
	if x := d.session(s, e.Session); x != nil && x.standby {
		b = &s.standbys
	} else if s.replica.Session().Pair {
		b = &s.pairings
	}

	if e.Detail == protocol.OutcomeCommitted {
		*b, s.standbys = backoff{}, backoff{}
	} else {
		b.failed(s.replica.Session().To, d.cfg.Backoff)

		if l := s.links[e.Session]; l != nil {
			l.cancelConfirms(s.shard)
		}
	}

	if x := d.session(s, e.Session); x != nil {
		x.ended(s.shard, e.Detail)
	}

	if d.cfg.Trace.Ended != nil {
		d.cfg.Trace.Ended(s.shard, s.replica.Session(), e.Detail)
	}
}
