package ownership

import (
	"fmt"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
)

// Awaited reports whether a node has stopped and may have shards on disk, in a checkpoint or an embedded store, as
// their owner or their former mirror. Without another copy, they are not reassigned until the node returns or an
// operator forces it to leave.
//
// The table records this by setting both Fenced and Draining on a member that has a data directory (Durable).
// Reusing those flags avoids a new command level. [Table.Await] and [Table.Abandon] maintain that encoding.
func (t *Table) Awaited(node segue.NodeID) bool {
	m := t.Members[node]

	return m.Fenced && m.Draining && m.Durable && t.hasCopy(node)
}

// AwaitedFor returns the node that a shard waits for: its owner, or else its former mirror.
func (t *Table) AwaitedFor(shard segue.ShardID) (node segue.NodeID, awaited bool) {
	if owner := t.At(shard).Owner; t.Awaited(owner) {
		return owner, true
	}

	mirror := t.FormerMirrorOf(shard)

	return mirror, t.Awaited(mirror)
}

// A FormerMirror is a node that was still a shard's mirror when an owner stopped serving.
type FormerMirror struct {
	Node     segue.NodeID
	OwnerInc segue.Incarnation
}

// FormerMirrorOf returns the node whose disk may have all writes that a shard's absent owner acknowledged, or zero. A
// recovery from quorum loss voids that proof, because it may have dropped an entry that ended the mirror.
func (t *Table) FormerMirrorOf(shard segue.ShardID) segue.NodeID {
	if f, s := t.FormerMirrors[shard], t.At(shard); f.OwnerInc == s.OwnerInc && uint64(s.Epoch) > t.Base.Index {
		return f.Node
	}

	return segue.NodeID{}
}

// hasCopy reports whether a node is the owner, the mirror or the former mirror of a shard.
func (t *Table) hasCopy(node segue.NodeID) bool {
	for id, s := range t.All() {
		if s.Owner == node || s.Mirror.Node == node || t.FormerMirrorOf(id) == node {
			return true
		}
	}

	return false
}

// Owns reports whether any incarnation of a node owns a shard.
func (t *Table) Owns(node segue.NodeID) bool {
	for _, s := range t.All() {
		if s.Owner == node {
			return true
		}
	}

	return false
}

// Await returns the commands that fence a node and reserve its shards for its return.
// Each must be applied before the next is proposed.
func (t *Table) Await(node segue.NodeID, reason string) []Command {
	m := t.Members[node]

	var cmds []Command
	if !m.Draining && t.hasCopy(node) {
		cmds = append(cmds, Drain{Node: node, Inc: m.Inc, On: true})
	}

	if !m.Fenced {
		cmds = append(cmds, Fence{Node: node, Inc: m.Inc, Reason: reason})
	}

	return cmds
}

// Abandon returns the commands that fence a node and release its shards for reassignment.
func (t *Table) Abandon(node segue.NodeID, reason string) []Command {
	m := t.Members[node]

	var cmds []Command
	if m.Draining && m.Durable && t.hasCopy(node) {
		cmds = append(cmds, Drain{Node: node, Inc: m.Inc})
	}

	if !m.Fenced {
		cmds = append(cmds, Fence{Node: node, Inc: m.Inc, Reason: reason})
	}

	return cmds
}

// AbortHandoffs returns the commands that end the open sessions of a source whose state is in
// a checkpoint or a store. They must precede its fence or its next Join: after either, the
// target would inherit each shard with only the processes that it had received.
func (t *Table) AbortHandoffs(node segue.NodeID) []Command {
	m := t.Members[node]
	open := map[segue.SessionID][]segue.ShardID{}

	for id, s := range t.All() {
		if s.Session.ID != 0 && s.Session.From == node && t.Live(node, s.Session.FromInc) && s.Mirror.Session == 0 {
			open[s.Session.ID] = append(open[s.Session.ID], id)
		}
	}

	var cmds []Command
	if len(open) > 0 && m.Suspended { // a suspended source cannot abort
		cmds = append(cmds, Resume{Node: node, Inc: m.Inc})
	}

	for _, id := range slices.Sorted(maps.Keys(open)) {
		cmds = append(cmds, Abort{Session: id, Shards: open[id], Reason: "the source has stopped or is unreachable"})
	}

	return cmds
}

// AwaitAdvice tells an operator how to end the wait for a node. It gives the ID, since
// another node may have taken the name.
func AwaitAdvice(node segue.NodeID) string {
	return fmt.Sprintf("start it with its data directory, or discard its state with \"segue force-leave %s\"", node)
}
