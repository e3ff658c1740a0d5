// Package forecast predicts what a cluster would lose in a failure. It is pure: the caller collects the facts.
package forecast

import (
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// Protection is a node's report of how it protects its state. It is part of the wire format.
type Protection struct {
	Kinds       map[string]Kind `msgpack:"k"`
	DataDir     bool            `msgpack:"d"`
	SharedStore bool            `msgpack:"s"`
	StoreBehind bool            `msgpack:"l"` // the store has lost writes, which the node is repeating
	AsyncBound  time.Duration   `msgpack:"t"`
	AutoRollout bool            `msgpack:"a"`
	Bakes       bool            `msgpack:"b"`
	Backups     bool            `msgpack:"r,omitempty"` // it takes a backup before each rollout
	NeedMirror  []segue.ShardID `msgpack:"m"`           // owned shards that should have a mirror
}

// Kind is the protection of one kind.
type Kind struct {
	Durability    handoff.Durability `msgpack:"d"`
	DurabilitySet bool               `msgpack:"ds"` // the program sets Durability, so no setting changes it
	Mirrored      bool               `msgpack:"m"`
	MirrorsSet    bool               `msgpack:"ms"` // the program sets Mirrored, so no setting changes it
}

// A Node is a member of the cluster.
type Node struct {
	Name, Release string
	Location      ownership.Location
	Voter         bool
	Down          bool        // it has already failed
	TakesMirrors  bool        // the leader may place a mirror on it
	Ephemeral     bool        // its data directory is deleted with its pod or container
	Protection    *Protection // nil if the node did not report
}

// A Shard is the placement of a shard or of a quarantined process.
type Shard struct {
	ID          segue.ShardID
	Owner       *Node  // nil if it has no live owner
	Mirror      *Node  // nil unless one is in sync
	Quarantined string // the kind of a quarantined process, or "" for a shard
}

// A Cluster is the input of [Predict].
type Cluster struct {
	Nodes  []*Node
	Shards []Shard
}

func (n *Node) sharesMachine(other *Node) bool {
	return n == other || n.Location.Overlap(other.Location) == ownership.SameMachine
}

// apartFrom reports whether two nodes are known to run on different machines.
func (n *Node) apartFrom(other *Node) bool {
	a, b := n.Location, other.Location
	located := (a.Machine != "" && b.Machine != "") || (a.Host != "" && b.Host != "") || (a.Zone != "" && b.Zone != "" && a.Zone != b.Zone)

	return located && !n.sharesMachine(other)
}

func (n *Node) hasDisk() bool { return n.Protection != nil && n.Protection.DataDir }

func (n *Node) hasLastingDisk() bool { return n.hasDisk() && !n.Ephemeral }

// quorum reports whether a majority of the voters runs and survives.
func (c *Cluster) quorum(survives func(*Node) bool) bool {
	margin := 0

	for _, n := range c.Nodes {
		switch {
		case !n.Voter:
		case !n.Down && survives(n):
			margin++
		default:
			margin--
		}
	}

	return margin > 0
}

// candidate returns the node that would get the next mirror of owner, or nil. Like the leader, it prefers the owner's
// release, and then another machine.
func (c *Cluster) candidate(owner *Node) (best *Node) {
	highest := -1

	for _, n := range c.Nodes {
		rank := 0
		if n.Release == owner.Release {
			rank += 2
		}

		if !n.sharesMachine(owner) {
			rank++
		}

		if n != owner && n.TakesMirrors && !n.Down && rank > highest {
			best, highest = n, rank
		}
	}

	return best
}
