package protocol

import (
	"errors"
	"syscall"

	"github.com/segue-cluster/segue"
)

// A Stake says what a replica loses with the stream of a session.
type Stake uint8

// The stakes.
const (
	NoStake        Stake = iota // the shard keeps as many copies as it has
	FollowersStake              // this node would cease to be the shard's second copy, or not become it
	OwnersStake                 // this node would be left with the only copy
)

// StakeIn returns the stake of a replica in the stream of a session.
func (r *Replica) StakeIn(id segue.SessionID) Stake {
	v, s := &r.view, &r.session

	logged := s.ID == id && v.Session.ID == id
	open := (s.ID == id && r.Unlogged()) || (logged && r.role != Aborting)
	mirrors := v.MirrorSession == id && !r.mirror.lost

	switch {
	case v.OwnerFenced:
		return NoStake
	case logged && r.role == Aborting && s.Bake && !s.Pair: // the target's Commit may precede the Abort, and make this node the mirror
		return FollowersStake
	case !mirrors && (!open || (!s.Pair && !s.Bake && v.MirrorSession == 0)):
		return NoStake
	case r.Owns():
		return OwnersStake
	}

	return FollowersStake
}

// Interrupted reports why the connection of a session's stream broke, or with nil that the stream has resumed. A takeover can
// precede [Replica.Unlinked], and must know whether the peer may have crashed.
func (r *Replica) Interrupted(id segue.SessionID, why error) {
	if id == r.session.ID && r.linked {
		r.silent, r.stalled = silence(why), false
	}
}

// Stalled reports that a broken stream is slow to resume. A target that has every process then commits, as it would if the stream
// were lost: its source may have restarted.
func (r *Replica) Stalled(id segue.SessionID, out *Effects) {
	if id == r.session.ID && r.linked && !r.stalled {
		r.stalled = true
		r.claim(out)
	}
}

// Blamed reports that the peer is at fault for a broken stream. A source proposes to abort its move. The stream must still resume
// if the target becomes the owner, because only the source can reconnect.
func (r *Replica) Blamed(id segue.SessionID, out *Effects) {
	if id == r.session.ID && r.role.source() && !r.session.Pair {
		r.stalled = true
		r.Retreat(id, streamLost, false, out)
	}
}

// silence reports whether a stream's error is a timeout or an orderly close, which does not imply that the peer crashed.
func silence(why error) bool {
	return errors.Is(why, ErrSilent) || errors.Is(why, syscall.ETIMEDOUT) || errors.Is(why, ErrLeft)
}
