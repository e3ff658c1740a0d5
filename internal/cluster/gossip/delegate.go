package gossip

import (
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"
)

// A delegate takes memberlist's callbacks. Most of them run while memberlist holds its lock, so they never call
// memberlist or block. They only update this package's member list, [table].
type delegate struct {
	table  *table
	meta   func() []byte // the encoded meta of this node
	local  func() []byte // see [Config].LocalState
	remote func([]byte)
}

var (
	_ memberlist.Delegate         = delegate{}
	_ memberlist.EventDelegate    = delegate{}
	_ memberlist.AliveDelegate    = delegate{}
	_ memberlist.ConflictDelegate = delegate{}
	_ memberlist.PingDelegate     = delegate{}
)

// NodeMeta returns this node's encoded metadata.
func (d delegate) NodeMeta(int) []byte { return d.meta() }

// NotifyMsg ignores user messages: Segue sends none.
func (delegate) NotifyMsg([]byte) {}

// GetBroadcasts has nothing to send.
func (delegate) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState returns what this node adds to a state exchange.
func (d delegate) LocalState(bool) []byte {
	if d.local == nil {
		return nil
	}

	return d.local()
}

// MergeRemoteState passes on what a peer has added to a state exchange.
func (d delegate) MergeRemoteState(state []byte, _ bool) {
	if d.remote != nil {
		d.remote(state)
	}
}

// NotifyAlive returns an error if memberlist should ignore a report that a node is alive.
func (d delegate) NotifyAlive(n *memberlist.Node) error { return d.table.admit(peerOf(n)) }

// NotifyJoin is called for a node that is new or came back.
func (d delegate) NotifyJoin(n *memberlist.Node) { d.table.seen(peerOf(n), time.Now()) }

// NotifyUpdate is called for a node with a new meta.
func (d delegate) NotifyUpdate(n *memberlist.Node) { d.table.seen(peerOf(n), time.Now()) }

// NotifyLeave is called for a node that failed or left.
func (d delegate) NotifyLeave(n *memberlist.Node) { d.table.lost(n.Name, time.Now()) }

// NotifyConflict is called for a second address with the name of a member.
func (d delegate) NotifyConflict(n, other *memberlist.Node) {
	d.table.conflict(n.Name, peerOf(other).addr, time.Now())
}

// AckPayload adds nothing to the answer to a probe.
func (delegate) AckPayload() []byte { return nil }

// NotifyPingComplete is called for a probe that was answered directly.
func (d delegate) NotifyPingComplete(n *memberlist.Node, _ time.Duration, _ []byte) {
	d.table.answered(n.Name, time.Now())
}

func peerOf(n *memberlist.Node) peer {
	ip, _ := netip.AddrFromSlice(n.Addr)

	return peer{name: n.Name, addr: netip.AddrPortFrom(ip.Unmap(), n.Port), meta: n.Meta}
}
