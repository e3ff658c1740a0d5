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
	Held        bool    // the shard stays with its owner regardless of its assignment
	Session     Session // the open session, if Session.ID is not 0
	LastSession segue.SessionID
	// Mirror follows the owner and can take over, if MirrorSession is not 0. MirrorSession is the session that
	// made it the mirror, and whose stream carries its updates.
	Mirror        Peer
	MirrorSession segue.SessionID
	// MirrorMayStay means that Mirror runs the owner's release and does not drain, so its replacement is optional.
	MirrorMayStay bool
	// AssignedMirror is the mirror that the shard should have, zero for none.
	AssignedMirror Peer
	// Redundant means that the table assigns the shard a mirror. It stays true while that node is draining or not
	// serving, although AssignedMirror is zero during that time.
	Redundant bool
	// OwnerFenced means that the owner can never serve again.
	OwnerFenced bool
	// OwnerSuspended means that the owner has no lease, but may resume.
	OwnerSuspended bool
	// Bake means that the source becomes the mirror after a handoff to Assigned.
	Bake bool
	// Unpaced means that the shard's handoff does not slow down to limit the delay of calls.
	Unpaced bool
	// MaxPause bounds the pause of a large process that changes faster than it is copied. A process that would
	// pause longer stays on the source. Zero means no limit.
	MaxPause time.Duration
	// Recovered means that the last session ended because its source died.
	Recovered bool
	// PartnerAway means that the other end of the open session is fenced or suspended.
	PartnerAway bool
	// Known is the shard's process count as last reported by its dead former owner, if the current owner took over
	// as the heir.
	Known uint64
	// Process is the address of the quarantined process that this view stands for. It is zero for an ordinary
	// shard.
	Process segue.Address
	// Unread means that the process moves to a node that cannot decode it, and is parked there.
	Unread bool
	// Divisible means that a process that cannot move may be quarantined.
	Divisible bool
	// Lossy means that the shard lost processes with unknown addresses, so any absent process
	// may be lost.
	Lossy bool
	// Unaccepted means that the log has a loss of the shard that no operator has accepted, and Lossless that it has
	// none. Neither is set if that is unknown.
	Unaccepted, Lossless bool

	// Lost counts the lost processes with unknown addresses.
	Lost uint64
	// Accepted is the Raft index at which an operator accepted all earlier losses, or 0.
	Accepted uint64
}

// A Token is the shard's part of a turn's fencing token. A zero Epoch means none.
type Token struct {
	Epoch   segue.Epoch     // the owner's epoch
	Session segue.SessionID // the session that was open, or 0
}

// Token returns the token for a turn that starts now, on either side of a session. It never
// decreases when a process moves.
func (v *View) Token() Token { return Token{v.Epoch, v.Session.ID} }

// A Session is one run of the handoff protocol for a shard.
type Session struct {
	ID    segue.SessionID
	From  Peer
	To    Peer
	Index uint64 // the Raft index of the entry that opened the session
	Bake  bool   // the source becomes the mirror
	Pair  bool   // the source stays the owner, and the target becomes the mirror
}
