package gossip

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
)

const (
	// ForeignRetention is how long another cluster is reported after the last contact.
	ForeignRetention = time.Minute

	maxForeign = 16 // other clusters that are tracked
)

// A ForeignCluster has the name and the cookie of this node's cluster, but was formed
// separately. Its members are ignored.
type ForeignCluster struct {
	ID [8]byte // prefix of its cluster ID
	// Member and Addr identify the member that was last heard of, at the time Seen.
	Member segue.NodeName
	Addr   netip.AddrPort
	Seen   time.Time
}

// ForeignClusters returns the other clusters met within [ForeignRetention], sorted by ID.
func (g *Gossip) ForeignClusters() []ForeignCluster {
	t := g.table

	t.mu.Lock()
	defer t.mu.Unlock()

	maps.DeleteFunc(t.others, func(_ [8]byte, f ForeignCluster) bool { return time.Since(f.Seen) >= ForeignRetention })

	return slices.SortedFunc(maps.Values(t.others), func(a, b ForeignCluster) int { return slices.Compare(a.ID[:], b.ID[:]) })
}

// exclude records a member of another cluster, and drops it from the member list. It can be in that list if it was
// admitted before it or this node had a cluster ID. The lock is held.
func (t *table) exclude(gossipName string, f ForeignCluster) {
	if t.closed {
		return
	}

	if _, known := t.others[f.ID]; known || len(t.others) < maxForeign {
		t.others[f.ID] = f
	}

	if r, ok := t.records[gossipName]; ok {
		if !r.gone {
			t.live--
		}

		delete(t.records, gossipName)
		t.notify()
	}
}
