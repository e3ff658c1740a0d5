package local

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/fsm"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/net/transport"
)

// maxLeft is the number of departed incarnations that are remembered, so that a handshake still in flight from one
// of them is ignored.
const maxLeft = 64

// Introductions passes the handshake entries of peers to [Config].Introduced, and withdraws them when a peer
// leaves.
type Introductions struct {
	tell func(node segue.NodeID, said map[string][]byte)

	// locations holds the zone and machine of each node. The map is replaced under mu, and never modified.
	locations atomic.Pointer[map[segue.NodeID]ownership.Location]

	mu     sync.Mutex // guards the fields below, and calls of tell
	starts map[segue.NodeID]uint64
	older  map[segue.NodeID]uint64 // start tokens of the runs that were refused for their version of Segue
	left   []uint64                // start tokens of the nodes that left most recently
}

func newIntroductions(tell func(node segue.NodeID, said map[string][]byte)) *Introductions {
	if tell == nil {
		tell = func(segue.NodeID, map[string][]byte) {}
	}

	i := &Introductions{tell: tell, starts: map[segue.NodeID]uint64{}, older: map[segue.NodeID]uint64{}}
	i.locations.Store(&map[segue.NodeID]ownership.Location{})

	return i
}

// locate records the failure domains in a node's handshake entries, or with nil forgets them.
func (i *Introductions) locate(node segue.NodeID, said map[string][]byte) {
	locations := maps.Clone(*i.locations.Load())
	locations[node] = ownership.Location{Zone: string(said[extZone]), Machine: string(said[extMachine])}

	if said == nil {
		delete(locations, node)
	}

	i.locations.Store(&locations)
}

// Located returns a view of t that tells which failure domains nodes share, on any node and before any profile is reported. A
// node that has sent no handshake, or one of 0.7.0, is compared by its boot ID.
func (n *Node) Located(t *ownership.Table) *ownership.Table {
	view := *t
	view.Locations = *n.Introductions.locations.Load()

	return &view
}

func (i *Introductions) came(peer *transport.Intro) {
	i.mu.Lock()
	defer i.mu.Unlock()

	if !slices.Contains(i.left, peer.Start) {
		i.starts[peer.Node] = peer.Start
		i.locate(peer.Node, peer.Ext)
		i.tell(peer.Node, peer.Ext)
	}
}

// Start returns the start token of a node's latest handshake, or 0.
func (i *Introductions) Start(node segue.NodeID) uint64 {
	i.mu.Lock()
	defer i.mu.Unlock()

	return i.starts[node]
}

// refuse records the handshake of a node whose version of Segue is too old.
func (i *Introductions) refuse(peer *transport.Intro) {
	i.mu.Lock()
	defer i.mu.Unlock()

	if len(i.older) >= ownership.MaxMembers { // the nodes that still run shake hands again
		clear(i.older)
	}

	i.older[peer.Node] = peer.Start
}

// Refused reports whether [Introductions.refuse] has recorded a run of a node.
func (i *Introductions) Refused(node segue.NodeID, start uint64) bool {
	i.mu.Lock()
	defer i.mu.Unlock()

	return i.older[node] == start
}

// follow withdraws the handshake of the member that a log entry removes, if any. It matches by start token,
// because a replayed entry may remove an earlier run of a node that has since restarted and connected again.
func (i *Introductions) follow(u *fsm.Update) {
	if u.Left != 0 {
		i.went(u.Members[0], u.Left)
	}
}

func (i *Introductions) went(node segue.NodeID, start uint64) {
	i.mu.Lock()
	defer i.mu.Unlock()

	i.left = append(i.left[max(0, len(i.left)-maxLeft+1):], start)

	if i.starts[node] == start {
		delete(i.starts, node)
		i.locate(node, nil)
		i.tell(node, nil)
	}
}

// introduced records a peer's handshake.
func (n *Node) introduced(_ string, peer transport.Intro, _ time.Duration) {
	if peer.Node != n.ID {
		n.Introductions.came(&peer)
	}
}
