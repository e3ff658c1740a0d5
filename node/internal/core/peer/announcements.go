package peer

import (
	"maps"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
)

// Announcements holds the latest value that each peer has sent, until it expires. The zero value is empty.
type Announcements[T any] struct {
	mu     sync.Mutex // guards byNode
	byNode map[segue.NodeID]announcement[T]
}

type announcement[T any] struct {
	value T
	until time.Time
}

// Put replaces the value of a peer.
func (a *Announcements[T]) Put(from segue.NodeID, value T, life time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()

	if a.byNode == nil {
		a.byNode = map[segue.NodeID]announcement[T]{}
	}

	a.byNode[from] = announcement[T]{value: value, until: time.Now().Add(life)}
	a.expire()
}

// Current returns a new map of the values that have not expired.
func (a *Announcements[T]) Current() map[segue.NodeID]T {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.expire()

	values := make(map[segue.NodeID]T, len(a.byNode))
	for node, x := range a.byNode {
		values[node] = x.value
	}

	return values
}

// expire forgets the peers that have gone silent. The lock is held.
func (a *Announcements[T]) expire() {
	maps.DeleteFunc(a.byNode, func(_ segue.NodeID, x announcement[T]) bool { return time.Now().After(x.until) })
}
