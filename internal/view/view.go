// Package view describes a shard as a node's applied log shows it to the data plane. Package
// handoff publishes the types as aliases.
package view

import (
	"time"

	"github.com/segue-cluster/segue"
)

// A Peer is one incarnation of a node. Another start of the same node is
// another peer.
type Peer struct {
	Node segue.NodeID      `msgpack:"n"`
	Inc  segue.Incarnation `msgpack:"i"`
}

// A View is a shard's state in the node's applied log.
type View struct {
	Index       uint64 // raft index of the last entry seen
	Owner       Peer
	Epoch       segue.Epoch
	Assigned    Peer    // the intended owner, zero if no move is pending
	Held        bool    // it stays, whatever its assignment
	Session     Session // the open one, if Session.ID is not 0
	LastSession segue.SessionID
	// Mirror follows the owner and can take over, if MirrorSession is not 0. That
	// is the session that made it one, whose stream carries its updates.
	Mirror        Peer
	MirrorSession segue.SessionID
	// AssignedMirror is the mirror that the shard should have, zero for none.
	AssignedMirror Peer
	// Redundant: the shard should have a mirror at all times, even if AssignedMirror is unavailable.
	Redundant bool
	// OwnerFenced: the owner can never serve again.
	OwnerFenced bool
	// Bake: a session to Assigned leaves a mirror behind.
	Bake bool
	// Unpaced disables pacing.
	Unpaced bool
	// MaxPause bounds the pause of a large process that changes faster than it is
	// copied; one that would take longer stays. 0: it goes, however long that takes.
	MaxPause time.Duration
	// Recovered: the last session ended because its source died.
	Recovered bool
	// PartnerAway: the other end of the open session is fenced or suspended.
	PartnerAway bool
	// Known counts the processes of a former owner that died, if Recover made
	// the present one.
	Known uint64
	// Process is the only one, of a shard that is a quarantined process.
	Process segue.Address
	// Unread: the process goes to a node that cannot read it, and keeps it.
	Unread bool
	// Divisible: a process that cannot move may be taken out of the shard.
	Divisible bool
	// Lossy means that the shard lost processes with unknown addresses, so any absent process
	// may be lost.
	Lossy bool
	// Lost counts those processes.
	Lost uint64
	// Accepted is the index at which an operator accepted all earlier losses, or 0.
	Accepted uint64
}

// A Token is the shard's part of a turn's fencing token. A zero Epoch means none.
type Token struct {
	Epoch   segue.Epoch     // of the owner
	Session segue.SessionID // that was open, 0 for none
}

// Token returns the token for a turn that starts now, on either side of a session. It never
// decreases when a process moves.
func (v *View) Token() Token { return Token{v.Epoch, v.Session.ID} }

// A Session is one run of the handoff protocol for a shard.
type Session struct {
	ID    segue.SessionID
	From  Peer
	To    Peer
	Index uint64 // of the Open entry
	Bake  bool   // the source becomes the mirror
	Pair  bool   // the source stays the owner, and the target becomes the mirror
}
