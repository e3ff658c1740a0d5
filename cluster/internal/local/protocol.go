package local

import (
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/net/transport"
)

// previousVersion is the oldest version of Segue with which this one shares a cluster.
const previousVersion = "0.7.0"

// ErrOlderVersion keeps a node from joining while a node of an older version of Segue runs. It names the two ways to upgrade.
const ErrOlderVersion AdviceError = "deploy Segue " + previousVersion + " first or, if the state is on disks that outlast the nodes, " +
	"stop all nodes, old and new, and start this version on the old data directories"

// A ProtocolRange is the inclusive range of the protocol versions that a node speaks, and its version of Segue.
type ProtocolRange struct {
	Min, Max uint16
	Build    string
}

// ownProtocols has the protocols of the previous version and of this one.
var ownProtocols = ProtocolRange{Min: 10, Max: 11, Build: segue.Version}

// excludes reports whether a handshake is that of a version before [previousVersion].
//
// Kept for 0.7.0: it has no protocol of its own, so only its build tells it from the version before it.
func (p ProtocolRange) excludes(peer *transport.Intro) bool {
	return peer.ProtoMax < uint32(p.Min) || (peer.ProtoMax == uint32(p.Min) && peer.Build != previousVersion)
}

// checkVersion refuses the handshake of an older node. The code is not [segue.ErrUnsupported], which such a node would take for
// an answer to its request.
func (n *Node) checkVersion(peer *transport.Intro) error {
	if !n.Protocols.excludes(peer) {
		return nil
	}

	n.Introductions.refuse(peer)

	return fmt.Errorf("%w: %w", OlderError(peer.Name), segue.ErrRetry)
}

// OlderError returns the error for a node that runs too old a version of Segue.
func OlderError(name string) error {
	return fmt.Errorf("%s runs a version of Segue before %s, which cannot share a cluster with Segue %s: %w",
		name, previousVersion, segue.Version, ErrOlderVersion)
}

// OlderPeers returns the live nodes in gossip that are known to run a version before [previousVersion].
func (n *Node) OlderPeers() []gossip.Member {
	return slices.DeleteFunc(n.Gossip.Members(), func(m gossip.Member) bool {
		return !m.Status.Live() || (m.Meta.ProtoMax >= n.Protocols.Min && !n.Introductions.Refused(m.Node, m.Start))
	})
}

// RunsPreviousVersion reports whether gossip lists a node of a release that is built with the previous version of Segue.
func (n *Node) RunsPreviousVersion(release string) bool {
	return slices.ContainsFunc(n.Gossip.Members(), func(m gossip.Member) bool {
		return m.Meta.ProtoMax < n.Protocols.Max && m.Meta.Release == release
	})
}

// An AdviceError tells an operator what to do about the error that wraps it.
type AdviceError string

// Error returns the advice.
func (e AdviceError) Error() string { return string(e) }
