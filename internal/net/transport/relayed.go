package transport

import (
	"log/slog"
	"maps"
	"net"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
)

// relayedNodes remembers the nodes that were not directly reachable, so that the next dial tries relays at once.
type relayedNodes struct {
	logger *slog.Logger

	mu    sync.Mutex
	until map[segue.NodeID]time.Time // expiry times; an expired entry still means that the last dial was relayed
	down  map[segue.NodeID]time.Time // until when a refusal is final, because the relays failed too
	slow  map[segue.NodeID]time.Time // until when the direct route counts as slow
}

func newRelayedNodes(l *slog.Logger) *relayedNodes {
	return &relayedNodes{
		logger: l, until: map[segue.NodeID]time.Time{}, down: map[segue.NodeID]time.Time{}, slow: map[segue.NodeID]time.Time{},
	}
}

// due reports whether a node was recently reached through a relay.
func (d *relayedNodes) due(node segue.NodeID, now time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()

	return now.Before(d.until[node])
}

// all returns the nodes that were recently reached through a relay.
func (d *relayedNodes) all(now time.Time) []segue.NodeID {
	d.mu.Lock()
	defer d.mu.Unlock()

	var nodes []segue.NodeID

	for node, until := range d.until {
		if now.Before(until) {
			nodes = append(nodes, node)
		}
	}

	return nodes
}

// note records whether a node was reached directly or through a relay, and logs a change.
func (d *relayedNodes) note(node segue.NodeID, raw net.Conn, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()

	_, known := d.until[node]

	way, relayed := raw.(tunnel)
	if !relayed {
		delete(d.until, node)

		if known {
			d.logger.Info("direct connection to a node restored", "node", node)
		}

		return
	}

	for other, until := range d.until {
		if other != node && now.After(until) {
			delete(d.until, other)
		}
	}

	d.until[node] = now.Add(relayedTTL)

	if !known {
		d.logger.Warn("node is reachable only through a relay: check the network between the two nodes",
			"node", node, "through", way.peer.Name)
	}
}

// noteDown records that a node refused a connection, and that no relay reached it.
func (d *relayedNodes) noteDown(node segue.NodeID, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()

	maps.DeleteFunc(d.down, func(_ segue.NodeID, until time.Time) bool { return now.After(until) })
	d.down[node] = now.Add(refusalTTL)
}

// isDown reports whether noteDown was called for a node within refusalTTL.
func (d *relayedNodes) isDown(node segue.NodeID, now time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()

	return now.Before(d.down[node])
}

// noteSlow records that a handshake on the direct route to a node was slow.
func (d *relayedNodes) noteSlow(node segue.NodeID, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()

	maps.DeleteFunc(d.slow, func(_ segue.NodeID, until time.Time) bool { return now.After(until) })
	d.slow[node] = now.Add(slowTTL)
}

// isSlow reports whether noteSlow was called for a node within slowTTL.
func (d *relayedNodes) isSlow(node segue.NodeID, now time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()

	return now.Before(d.slow[node])
}
