package consensus

import (
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/segue-cluster/segue/internal/cluster/timeline"
	"github.com/segue-cluster/segue/internal/wire"
)

// Keys in Raft's stable store.
const (
	keyTimeline  = "Timeline"
	keyAbandoned = "Abandoned" // present from [Raft.AbandonLog] until the log is deleted
)

// timelineEvery is the interval between writes of the timeline while it grows. An outdated timeline is still true.
const timelineEvery = time.Second

// Timeline returns the committed commands that this node has applied, in this run or an earlier one.
func (r *Raft) Timeline() timeline.Timeline {
	r.fsm.mu.Lock()
	defer r.fsm.mu.Unlock()

	return slices.Clone(r.fsm.timeline)
}

// extendTimeline records a command that the machine has applied.
func (f *fsm) extendTimeline(l *raft.Log, previous uint64) {
	c := timeline.Command{Index: l.Index, Term: l.Term, Previous: previous}
	if !l.AppendedAt.IsZero() {
		c.Stamp = l.AppendedAt.UnixMilli()
	}

	f.mu.Lock()
	f.timeline = f.timeline.Add(c)
	f.mu.Unlock()

	f.timelineSignal.broadcast()
}

// loadTimeline loads the timeline from the store.
func (r *Raft) loadTimeline() error {
	var t timeline.Timeline

	b, err := r.cfg.Store.stable.Get([]byte(keyTimeline))
	if len(b) > 0 {
		err = wire.UnmarshalOpen(b, &t, wire.ControlLimits())
	}

	if err := ignoreNotFound(err); err != nil {
		return fmt.Errorf("read the timeline: %w", err)
	}

	r.fsm.mu.Lock()
	defer r.fsm.mu.Unlock()

	r.fsm.timeline = t

	return nil
}

// saveTimeline writes the timeline to the store as it changes, and once more when stop is closed. The argument saved is
// the timeline that the store already has.
func (r *Raft) saveTimeline(saved timeline.Timeline, stop <-chan struct{}) {
	s := r.cfg.Store

	for stopped := !s.Durable(); !stopped; {
		select {
		case <-stop:
			stopped = true
		default:
		}

		changed := r.fsm.timelineSignal.next()

		var pause <-chan time.Time

		if t := r.Timeline(); !slices.Equal(t, saved) {
			if s.setTimeline(t, stop) == nil { // the store itself reports a failed or full disk
				saved = t
			}

			changed, pause = nil, time.After(timelineEvery)
		}

		select {
		case <-changed:
		case <-pause:
		case <-stop:
		}
	}
}

// setTimeline writes a timeline, unless the log needs the remaining space. On a slow disk it first waits, until stop
// is closed, for an append to carry the timeline, because a write of its own would delay the next entry.
func (s *Store) setTimeline(t timeline.Timeline, stop <-chan struct{}) error {
	b, err := wire.Marshal(t)
	if err != nil {
		return fmt.Errorf("encode the timeline: %w", err)
	}

	s.disk.deferred.set(pair{keyTimeline, b})

	select {
	case <-time.After(min(probeRatio*max(s.WriteTime()), LongStallLimit/2)):
	case <-stop:
	}

	return s.disk.flush(keyTimeline, logSpare)
}

// AbandonLog deletes the log, the snapshots, the timeline and the incarnation, so that this node can follow a cluster
// whose history has diverged from its own. Once [Raft.Run] was called, that happens when the store is next opened.
//
// The node keeps its ID, term and vote. That is safe only if it has acknowledged no entry of the other history since
// the two diverged: a majority without this node then holds all of that history.
func (r *Raft) AbandonLog() error {
	s := r.cfg.Store
	if s.disk == nil {
		return nil
	}

	if err := s.disk.Set([]byte(keyAbandoned), []byte{1}); err != nil {
		return fmt.Errorf("abandon the log: %w", err)
	}

	if r.advance(idle, founding) != idle {
		return nil
	}

	defer r.setPhase(idle, nil)

	if err := s.dropAbandoned(); err != nil {
		return err
	}

	return errors.Join(r.loadConfiguration(), r.loadTimeline())
}

// dropAbandoned deletes the log if [Raft.AbandonLog] has marked it as abandoned. It can be repeated after a crash.
func (s *Store) dropAbandoned() error {
	if _, err := s.disk.Get([]byte(keyAbandoned)); err != nil {
		return ignoreNotFound(err)
	}

	err := s.update(func(id Identity) (Identity, error) {
		id.Incarnation = 0

		return id, nil
	})
	if err == nil {
		err = s.disk.DeleteRange(0, math.MaxUint64)
	}

	if err == nil {
		err = s.snaps.clear()
	}

	if err == nil {
		err = s.disk.forget(keyTimeline, keyAbandoned)
	}

	if err != nil {
		return fmt.Errorf("delete the abandoned log in %s: %w", filepath.Dir(s.disk.path), err)
	}

	return nil
}
