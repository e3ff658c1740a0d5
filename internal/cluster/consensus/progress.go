package consensus

import (
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// State is a node's Raft role.
type State uint8

// The states of a node.
const (
	Stopped State = iota // Run has not begun, or has ended
	Follower
	Candidate
	Leader
)

// String returns the name of s in lower case.
func (s State) String() string {
	switch s {
	case Stopped:
		return "stopped"
	case Follower:
		return "follower"
	case Candidate:
		return "candidate"
	case Leader:
		return "leader"
	}

	return fmt.Sprintf("state %d", uint8(s))
}

func stateOf(s raft.RaftState) State {
	switch s {
	case raft.Follower:
		return Follower
	case raft.Candidate:
		return Candidate
	case raft.Leader:
		return Leader
	case raft.Shutdown:
		return Stopped
	}

	return Stopped
}

// Progress is a node's position in the log. The zero value means that it is not running.
type Progress struct {
	// Applied is the index of the last entry passed to the machine, which may still be
	// applying it.
	Applied uint64

	LastIndex uint64 // index of the newest entry, or of the snapshot if that is newer
	Commit    uint64 // index up to which this node knows entries to be committed
	Term      uint64 // current election term

	// ConfigIndex is the index of the configuration that [Raft.Servers]
	// returns.
	ConfigIndex uint64

	// LastContact is the local time of the last contact with the leader, the current time on
	// the leader itself, or zero for never.
	LastContact time.Time

	State State
}

// Progress returns this node's position in the log. The fields are read in the order Applied,
// Commit, LastIndex, not atomically.
func (r *Raft) Progress() Progress {
	node := r.current()
	if node == nil {
		return Progress{}
	}

	p := Progress{
		Applied:     node.AppliedIndex(),
		Commit:      node.CommitIndex(),
		LastIndex:   node.LastIndex(),
		Term:        node.CurrentTerm(),
		LastContact: node.LastContact(),
		State:       stateOf(node.State()),
	}
	_, p.ConfigIndex = r.fsm.configuration()

	if p.State == Leader {
		p.LastContact = time.Now()
	}

	return p
}

// Applied returns the position of the last command passed to the machine. While a snapshot is
// being restored, it is the position before it.
func (r *Raft) Applied() Position {
	r.fsm.mu.Lock()
	defer r.fsm.mu.Unlock()

	return r.fsm.last
}
