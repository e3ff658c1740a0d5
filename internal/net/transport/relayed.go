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

	down   marks // a refusal is final, because the relays failed too
	slow   marks // a handshake on the direct route was slow
	resets resets

	mu    sync.Mutex                 // guards the field below
	until map[segue.NodeID]time.Time // expiry times; an expired entry still means that the last dial was relayed
}

func newRelayedNodes(l *slog.Logger) *relayedNodes {
	return &relayedNodes{
		logger: l,
		until:  map[segue.NodeID]time.Time{},
		down:   marks{ttl: refusalTTL, until: map[segue.NodeID]time.Time{}},
		slow:   marks{ttl: slowTTL, until: map[segue.NodeID]time.Time{}},
		resets: resets{streaks: map[segue.NodeID]streak{}},
	}
}

// preferred reports whether relays get the head start, because the direct route accepts connections but carries little.
func (d *relayedNodes) preferred(node segue.NodeID, now time.Time) bool {
	return d.slow.has(node, now) || d.resets.repeated(node, now)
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

// marks is a set of nodes, each of which stays in it for a fixed time.
type marks struct {
	ttl time.Duration

	mu    sync.Mutex // guards the field below
	until map[segue.NodeID]time.Time
}

func (m *marks) add(node segue.NodeID, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()

	maps.DeleteFunc(m.until, func(_ segue.NodeID, until time.Time) bool { return now.After(until) })
	m.until[node] = now.Add(m.ttl)
}

func (m *marks) has(node segue.NodeID, now time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()

	return now.Before(m.until[node])
}
