package cluster

import (
	"maps"
	"slices"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/net/transport"
)

// maxLeft is the number of departed incarnations that are remembered, so that a handshake still in flight from one
// of them is ignored.
const maxLeft = 64

// introductions passes the handshake entries of peers to [Config].Introduced, and withdraws them when a peer
// leaves.
type introductions struct {
	tell func(node segue.NodeID, said map[string][]byte)

	mu     sync.Mutex // guards the fields below, and calls of tell
	starts map[segue.NodeID]uint64
	legacy map[segue.NodeID]bool // nodes whose version of Segue cannot run as an observer
	left   []uint64              // start tokens of the nodes that left most recently
}

func newIntroductions(tell func(node segue.NodeID, said map[string][]byte)) *introductions {
	if tell == nil {
		tell = func(segue.NodeID, map[string][]byte) {}
	}

	return &introductions{tell: tell, starts: map[segue.NodeID]uint64{}, legacy: map[segue.NodeID]bool{}}
}

func (i *introductions) came(peer *transport.Intro) {
	i.mu.Lock()
	defer i.mu.Unlock()

	if !slices.Contains(i.left, peer.Start) {
		i.starts[peer.Node] = peer.Start
		i.tell(peer.Node, peer.Ext)

		if _, observes := peer.Ext[extObserver]; observes {
			delete(i.legacy, peer.Node)
		} else {
			i.legacy[peer.Node] = true
		}
	}
}

// start returns the start token of a node's latest handshake, or 0.
func (i *introductions) start(node segue.NodeID) uint64 {
	i.mu.Lock()
	defer i.mu.Unlock()

	return i.starts[node]
}

// nonObservers returns the nodes that are known to be unable to pull the log as observers, and so must be in
// Raft's configuration.
func (i *introductions) nonObservers() []segue.NodeID {
	i.mu.Lock()
	defer i.mu.Unlock()

	return slices.Collect(maps.Keys(i.legacy))
}

// follow withdraws the handshake of the member that a log entry removes, if any. It matches by start token,
// because a replayed entry may remove an earlier run of a node that has since restarted and connected again.
func (i *introductions) follow(u *Update) {
	if u.Left != 0 {
		i.went(u.Members[0], u.Left)
	}
}

func (i *introductions) went(node segue.NodeID, start uint64) {
	i.mu.Lock()
	defer i.mu.Unlock()

	i.left = append(i.left[max(0, len(i.left)-maxLeft+1):], start)

	if i.starts[node] == start {
		delete(i.starts, node)
		delete(i.legacy, node)
		i.tell(node, nil)
	}
}
