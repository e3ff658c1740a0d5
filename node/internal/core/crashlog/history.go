// Package crashlog tracks the owners that a request may have crashed, which limits its retries.
package crashlog

import (
	"cmp"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/codec"
)

// MaxCrashes is how many owners may crash while running a request before it is no longer retried.
const MaxCrashes = 2

// MaxDurableCrashes replaces [MaxCrashes] for the timers and messages of a durable kind. It is higher because such
// a kind loses no state in a crash, and because repeated power failures look like crashes.
const MaxDurableCrashes = 5

// MirrorWait is the longest that a retry waits for the next owner to get a mirror. The request may time out as a
// result, but without a mirror another crash would lose that owner's state.
const MirrorWait = 5 * time.Second

// Orphaned is stored in place of a [History] if the sender's node crashed, possibly because of the message.
const Orphaned = "orphaned"

// A History lists the owners that a request may have crashed. The sender of a message records it in its
// own record, so it is part of the wire format.
type History struct {
	Had  []handoff.Peer `msgpack:"h"` // owners that received the request and did not answer
	Died []string       `msgpack:"d"` // descriptions of such owners that have died

	waits   time.Time    // end of the wait for the next owner's mirror
	noted   []byte       // the encoded history that the sender has recorded
	awaited handoff.Peer // see [History.Undecided]
}

// Suspect notes that the connection to an owner ended while it had the request.
func (c *History) Suspect(owner handoff.Peer) {
	if !slices.Contains(c.Had, owner) {
		c.Had = append(c.Had, owner)
	}
}

// Clear notes that an owner did not die of the request.
func (c *History) Clear(owner handoff.Peer) {
	c.Had = slices.DeleteFunc(c.Had, func(p handoff.Peer) bool { return p == owner })
}

// Update moves the owners that t shows as dead from Had to Died. The peer next is the current owner in t.
func (c *History) Update(t *ownership.Table, next handoff.Peer) {
	c.Had = slices.DeleteFunc(c.Had, func(p handoff.Peer) bool {
		m, ok := t.Members[p.Node] // a node that left cleanly is no longer a member

		dead := (ok && p != next && (m.Inc != p.Inc || m.Fenced || m.Suspended)) || (!ok && p == c.awaited)
		if dead {
			c.Died = append(c.Died, "node "+cmp.Or(m.Name, p.Node.String()))
			c.waits = time.Now().Add(MirrorWait)
		}

		return dead
	})
}

// Undecided reports whether reaching [MaxCrashes] depends on a suspended owner, which may have crashed or merely
// be partitioned. A message between processes has no deadline, so it waits until that owner resumes, restarts or
// is fenced.
func (c *History) Undecided(t *ownership.Table) bool {
	if len(c.Died)+len(c.Had) < MaxCrashes {
		return false
	}

	for _, p := range c.Had {
		if m := t.Members[p.Node]; m.Inc == p.Inc && m.Suspended && !m.Fenced {
			c.awaited = p

			return true
		}
	}

	return false
}

// Decode returns the history that the sender of a message has stored in a note.
func Decode(note []byte) (c History) {
	switch {
	case len(note) == 0:
		return c // the common case
	case string(note) == Orphaned:
		c.Died = []string{"the sender's node"}
	default:
		_ = wire.UnmarshalOpen(note, &c, codec.Limits()) // another version of Segue may add fields
	}

	c.waits = time.Now().Add(MirrorWait)

	return c
}

// Suspended returns the owner for which [History.Undecided] waits.
func (c *History) Suspended() segue.NodeID { return c.awaited.Node }

// AwaitsMirror reports whether a retry should still wait for the next owner to get a mirror.
func (c *History) AwaitsMirror() bool { return len(c.Died) > 0 && time.Now().Before(c.waits) }

// Stored returns the encoded history that the sender has recorded.
func (c *History) Stored() []byte { return c.noted }

// SetStored notes that the sender has recorded b.
func (c *History) SetStored(b []byte) { c.noted = b }
