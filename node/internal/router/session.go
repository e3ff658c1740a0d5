package router

import (
	"context"
	"encoding/binary"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/byaddress"
)

// Sessions hands out client sessions: one per call in flight to a process, so that
// few are needed and the requests of each are numbered without gaps.
type Sessions struct {
	start uint64 // of this node: makes lanes unique in the cluster
	last  atomic.Uint64
	rows  [stripes]stripe
}

const stripes = 64

type stripe struct {
	mu sync.Mutex // guards the field below, and who is behind whom
	to byaddress.Map[*session]
}

// session is one client of one process.
type session struct {
	number uint64
	next   uint64   // the number of its next request
	behind *session // another one to the same process
	used   int64    // when it was given back, in Unix seconds
	shard  segue.ShardID
	busy   atomic.Bool
}

// SessionIdle is how long an unused session is kept: as long as its process remembers its
// last reply. A new session is then as good.
const SessionIdle = handoff.Retention

// NewSessions returns the client sessions of one start of a node.
func NewSessions(start uint64) *Sessions {
	l := &Sessions{start: start}
	for i := range l.rows {
		l.rows[i].to = byaddress.Map[*session]{}
	}

	return l
}

func (l *Sessions) row(addr segue.Address) *stripe {
	h := uint32(2166136261) // FNV-1a
	for i := range len(addr.Key) {
		h = (h ^ uint32(addr.Key[i])) * 16777619
	}

	return &l.rows[h%stripes]
}

// id returns the client that a session is to its process.
func (l *Sessions) id(x *session) (id handoff.ClientID) {
	binary.BigEndian.PutUint64(id[8:], x.number) // its upper byte is 0
	binary.BigEndian.PutUint64(id[1:], l.start)
	id[0] = handoff.ClientLane

	return id
}

// take returns a session to a process that nobody else uses. The cluster has so many
// shards.
func (l *Sessions) take(addr segue.Address, shards uint32) *session {
	r := l.row(addr)

	r.mu.Lock()
	defer r.mu.Unlock()

	first, _ := r.to.Get(addr)
	for x := first; x != nil; x = x.behind {
		if x.busy.CompareAndSwap(false, true) {
			return x
		}
	}

	x := &session{number: l.last.Add(1), next: 1, behind: first}
	x.busy.Store(true)

	if first != nil {
		x.shard = first.shard
	} else {
		x.shard = segue.ShardOf(addr, shards)
	}

	r.to.Set(addr, x)

	return x
}

// done gives back the session of a request that ended at about now, with an error or
// none. If it may have been run it is not used again: another number would be out of
// order, and the same one that of an answered request. Nor is a session that the process has
// no room for: there may be others.
func (l *Sessions) done(addr segue.Address, x *session, now time.Time, err error) {
	if mayHaveRun(err) || errors.Is(err, segue.ErrBusy) {
		l.keep(addr, func(y *session) bool { return y != x })

		return
	}

	if err == nil {
		x.next++
	}

	x.used = now.Unix()
	x.busy.Store(false) // from here on it is another's
}

// mayHaveRun reports whether a request that ended with an error may have been run. That
// of a reply which cannot be sent is internal, or that it is too large.
func mayHaveRun(err error) bool {
	return errors.Is(err, segue.ErrOutcomeUnknown) || errors.Is(err, segue.ErrDeadline) || errors.Is(err, context.Canceled) ||
		errors.Is(err, segue.ErrInternal) || errors.Is(err, segue.ErrTooLarge) || errors.Is(err, segue.ErrStorage)
}

// keep forgets the sessions to a process that are not kept.
func (l *Sessions) keep(addr segue.Address, kept func(*session) bool) {
	r := l.row(addr)

	r.mu.Lock()
	defer r.mu.Unlock()

	first, _ := r.to.Get(addr)
	if first = first.keep(kept); first == nil {
		r.to.Delete(addr)
	} else {
		r.to.Set(addr, first)
	}
}

// keep takes those that are not kept out of a session and those behind it, and returns
// the first that is left, nil if none is.
func (x *session) keep(kept func(*session) bool) *session {
	var first *session

	at := &first

	for ; x != nil; x = x.behind {
		if kept(x) {
			*at, at = x, &x.behind
		}
	}

	*at = nil

	return first
}

// Sweep forgets the sessions that nobody used for a while.
func (l *Sessions) Sweep(now time.Time) {
	old := now.Add(-SessionIdle).Unix()
	kept := func(x *session) bool { return x.busy.Load() || x.used > old }

	for i := range l.rows {
		r := &l.rows[i]
		r.mu.Lock()
		r.to.DeleteFunc(func(addr segue.Address, x *session) bool {
			first := x.keep(kept)
			if first != nil {
				r.to.Set(addr, first)
			}

			return first == nil
		})
		r.mu.Unlock()
	}
}
