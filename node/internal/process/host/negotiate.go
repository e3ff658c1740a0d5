package host

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// Manifest implements [handoff.Host].
func (h *Host) Manifest() []byte {
	b, err := wire.Marshal(h.registry.Manifests())
	if err != nil {
		h.log.Error("failed to encode the manifests", "err", err)
	}

	return b
}

// Agree implements [handoff.Host].
func (h *Host) Agree(_ segue.SessionID, peer handoff.Peer, manifest []byte) error {
	list, err := codec.DecodeManifests(manifest)
	if err != nil {
		return err
	}

	return h.Negotiate(peer, list)
}

// Negotiate fixes the schema versions between this node and a peer with those manifests.
func (h *Host) Negotiate(peer handoff.Peer, list []schema.Manifest) error {
	return h.images.Agree(peer, h.registry.Compare(list))
}

// Adapt implements [handoff.Host].
func (h *Host) Adapt(to handoff.Peer, process segue.Address, b *handoff.Body) {
	h.images.AdaptRequest(h.images.Peer(to), process, b)
}

// Converts reports whether this node converts any state or message of a kind for a peer.
func (h *Host) Converts(kindName string, peer handoff.Peer) bool {
	k, to := h.kinds[kindName], h.images.Peer(peer)

	return k != nil && slices.ContainsFunc(kind.Schemas(k), func(s schema.Schema) bool { return to.Version(s) < s.Head() })
}

// DryRunPeer returns the identity of a node for a rehearsal. Its incarnation is 0, which no real peer has, so that
// a rehearsal does not overwrite the schema versions that a session has negotiated.
func DryRunPeer(node segue.NodeID) handoff.Peer { return handoff.Peer{Node: node} }

// SweepPlans forgets the schema versions negotiated with peers that have left, restarted or been fenced.
func (h *Host) SweepPlans(t *ownership.Table) {
	h.images.Sweep(func(peer handoff.Peer) bool {
		if peer == DryRunPeer(peer.Node) {
			peer.Inc = t.Members[peer.Node].Inc
		}

		// An incarnation is the Raft index of its join. Above t.Index, the peer is too new for t, not gone.
		return uint64(peer.Inc) <= t.Index && !t.Live(peer.Node, peer.Inc)
	})
}
