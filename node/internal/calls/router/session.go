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
	"github.com/segue-cluster/segue/internal/shard/byaddress"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// Sessions hands out client sessions: one per call in flight to a process, so that
// few are needed.
type Sessions struct {
	start uint64 // identifies this start of the node, which makes session IDs unique in the cluster
	last  atomic.Uint64
	rows  [stripes]stripe
}

const stripes = 64

type stripe struct {
	mu sync.Mutex // guards the field below, and the links between its sessions
	to byaddress.Map[*session]
}

// A session numbers consecutive requests to one process. It is unrelated to a handoff session.
type session struct {
	number uint64
	next   uint64   // the number of its next request
	link   *session // the next session in the list for the same process
	used   int64    // when it was given back, in Unix seconds
	shard  segue.ShardID
	busy   atomic.Bool
}

// SessionIdle is how long an unused session is kept. After that, its process has forgotten its last reply, so a
// new session serves equally well.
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

// id returns the client ID under which a process knows a session.
func (l *Sessions) id(x *session) (id handoff.ClientID) {
	binary.BigEndian.PutUint64(id[8:], x.number) // the next line overwrites the number's top byte, which is 0
	binary.BigEndian.PutUint64(id[1:], l.start)
	id[0] = handoff.ClientLane
	id[9] |= host.LaneSkips

	return id
}

// take reserves an idle session to a process, or creates one. The cluster's number of shards determines the shard
// of a new session.
func (l *Sessions) take(addr segue.Address, shards uint32) *session {
	r := l.row(addr)

	r.mu.Lock()
	defer r.mu.Unlock()

	first, _ := r.to.Get(addr)
	for x := first; x != nil; x = x.link {
		if x.busy.CompareAndSwap(false, true) {
			return x
		}
	}

	x := &session{number: l.last.Add(1), next: 1, link: first}
	x.busy.Store(true)

	if first != nil {
		x.shard = first.shard
	} else {
		x.shard = segue.ShardOf(addr, shards)
	}

	r.to.Set(addr, x)

	return x
}

// done releases the session of a finished request. It discards the session if a failed request may have run, or
// may still do so. It also discards a session
// that the process cannot track, so that a retry takes another.
func (l *Sessions) done(addr segue.Address, x *session, now time.Time, err error) {
	if mayHaveRun(err) || errors.Is(err, segue.ErrBusy) {
		l.keep(addr, func(y *session) bool { return y != x })

		return
	}

	x.next++ // even after a refusal, because the calls of an undone turn have IDs that derive from its number
	x.used = now.Unix()
	x.busy.Store(false) // another call may take x from here on
}

// mayHaveRun reports whether a failed request may have run. ErrInternal and ErrTooLarge count, because they can
// stand for a reply that could not be sent.
func mayHaveRun(err error) bool {
	return errors.Is(err, segue.ErrOutcomeUnknown) || errors.Is(err, segue.ErrDeadline) || errors.Is(err, context.Canceled) ||
		errors.Is(err, segue.ErrInternal) || errors.Is(err, segue.ErrTooLarge) || errors.Is(err, segue.ErrStorage)
}

// keep removes the sessions to a process for which kept returns false.
func (l *Sessions) keep(addr segue.Address, kept func(*session) bool) {
	r := l.row(addr)

	r.mu.Lock()
	defer r.mu.Unlock()

	first, _ := r.to.Get(addr)
	first = first.keep(kept)
	if first == nil {
		r.to.Delete(addr)
	} else {
		r.to.Set(addr, first)
	}
}

// keep filters the list that starts at x, and returns its new head, or nil.
func (x *session) keep(kept func(*session) bool) *session {
	var first *session

	at := &first

	for ; x != nil; x = x.link {
		if kept(x) {
			*at, at = x, &x.link
		}
	}

	*at = nil

	return first
}

// Sweep removes the sessions that have been unused for [SessionIdle].
func (l *Sessions) Sweep(now time.Time) {
	old := now.Add(-SessionIdle).Unix()
	kept := func(x *session) bool { return x.busy.Load() || x.used > old }

	for i := range l.rows {
		r := &l.rows[i]
		r.mu.Lock()
		byaddress.DeleteFunc(r.to, func(addr segue.Address, x *session) bool {
			first := x.keep(kept)
			if first != nil {
				r.to.Set(addr, first)
			}

			return first == nil
		})
		r.mu.Unlock()
	}
}
