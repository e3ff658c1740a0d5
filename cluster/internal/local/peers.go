package local

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/net/transport"
	"github.com/segue-cluster/segue/internal/wire"
)

// extLog is the handshake entry that holds a node's last log index at startup, as 8 big-endian bytes. It is part
// of the wire format.
const extLog = "log"

// extObserver is an empty handshake entry. It is part of the wire format.
//
// Kept for 0.7.0: its leader keeps every member in Raft's configuration while one lacks this entry.
const extObserver = "observer"

// The handshake entries that name a node's failure domains. They are part of the wire format.
const (
	extZone    = "zone"
	extMachine = "machine"
)

// introduce adds the cluster's own entries to this node's handshake.
func (n *Node) introduce() error {
	last, err := n.Store.Last()
	if err != nil {
		return fmt.Errorf("data directory: %w", err)
	}

	ext := maps.Clone(n.cfg.Introduce)
	if ext == nil {
		ext = map[string][]byte{}
	}

	ext[extLog] = binary.BigEndian.AppendUint64(nil, last)
	ext[extObserver] = []byte{}
	ext[extZone], ext[extMachine] = []byte(n.cfg.Zone), []byte(n.cfg.Machine)
	n.cfg.Introduce = ext
	n.Introductions.locate(n.ID, ext)

	id := n.Store.Identity()
	n.Blank.Store(id.Incarnation == 0 && id.Cluster != [16]byte{})

	return nil
}

// introExt returns the entries of a handshake. The timeline gets the space that the others leave in the frame.
func (n *Node) introExt() map[string][]byte {
	const reserved, spanSize = 1 << 10, 48 // upper bounds, for the other fields of the handshake and for one span

	ext, s := maps.Clone(n.cfg.Introduce), n.Branch.report()
	free := wire.MaxControl - reserved

	for name, value := range ext {
		free -= len(name) + len(value)
	}

	if free > 0 {
		s.Timeline = s.Timeline[max(0, len(s.Timeline)-free/spanSize):]
		ext[extBranch], _ = wire.Marshal(&s) // its types always encode
	}

	if n.Blank.Load() { // peers would take an abandoned log for a stale copy
		delete(ext, extLog)
	}

	return ext
}

// A PeerError refuses a peer whose data directory is outdated.
type PeerError struct{ Text string }

// Error implements error.
func (e *PeerError) Error() string {
	return e.Text + ": keep a copy of its files, which may hold state, and restart it with an empty data directory"
}

// Unwrap returns the error whose code is sent to the peer.
func (*PeerError) Unwrap() error { return segue.ErrFenced }

// checkPeer refuses a peer that is too old, that a recovery from quorum loss excluded, or that runs on a copy of a data directory. It
// accepts other members of an older generation, because they are about to adopt the current one. It also accepts
// peers of a newer generation, from which this node learns whether it is still a member.
//
// A peer exits if it is refused with [segue.ErrFenced]. A peer of the same generation that has a lease never gets that
// error.
func (n *Node) checkPeer(proto string, peer transport.Intro) error {
	if peer.Node == n.ID && peer.Start != n.Start {
		return &PeerError{fmt.Sprintf("%s and %s run on the same data directory or copies of it", peer.Name, n.cfg.Name)}
	}

	if err := cmp.Or(n.checkVersion(&peer), n.checkGeneration(&peer)); err != nil {
		return err
	}

	s, stated := branchOf(&peer)

	if _, generation := n.Cluster(); stated && peer.Generation == generation && n.Branch.meet(&peer, &s) {
		return n.Branch.refusal(proto, &peer, &s)
	}

	// An incarnation is the log index of its Join, so a log that ends before m.Inc comes from a stale copy of the
	// directory. The exception is a node that exited before it received its Join entry. It is recognized by its
	// claim, the part of the start token that changes only after the node has seen a join succeed.
	m := n.lastJoin(peer.Node, stated && !s.Joined)
	if end := peer.Ext[extLog]; !sameClaim(m.Start, peer.Start) && len(end) == 8 && binary.BigEndian.Uint64(end) < uint64(m.Inc) {
		if s.Leased {
			return fmt.Errorf("%s has a lease, but %s follows a copy of its data directory: %w", peer.Name, n.cfg.Name, segue.ErrRetry)
		}

		return &PeerError{fmt.Sprintf("%s has a stale copy of the data directory of node %s, from before incarnation %d",
			peer.Name, peer.Node, m.Inc)}
	}

	return n.Branch.duplicate(proto, &peer, &s)
}

// checkGeneration refuses a peer that a recovery from quorum loss excluded.
func (n *Node) checkGeneration(peer *transport.Intro) (err error) {
	n.Machine.View(func(t *ownership.Table) {
		m, known := t.Members[peer.Node]

		if older := peer.Generation != 0 && peer.Generation < t.Generation; older && (!known || (m.Fenced && !t.Awaited(peer.Node))) {
			err = &PeerError{fmt.Sprintf("%s belongs to generation %d and was fenced when the cluster was recovered as generation %d",
				peer.Name, peer.Generation, t.Generation)}
		}
	})

	return err
}

// lastJoin returns a node's entry in the table, or the zero Member. After a restart of all nodes, the table lags until
// there is a leader. A peer that is starting too is therefore judged by the committed part of the stored log.
func (n *Node) lastJoin(node segue.NodeID, starting bool) (m ownership.Member) {
	stored, committed := n.Remembered.Members[node], n.Raft.Timeline().End()

	n.Machine.View(func(t *ownership.Table) {
		m = t.Members[node]

		if inc := uint64(stored.Inc); starting && t.Index < inc && inc <= committed {
			m = stored
		}
	})

	return m
}

// exitIfFenced stops this node if err shows that a peer refused it as fenced.
func (n *Node) exitIfFenced(err error) {
	if RefusedAsFenced(err) {
		n.Fail(err)
	}
}

// RefusedAsFenced reports whether err says that this node, and not its peer, is fenced.
func RefusedAsFenced(err error) bool {
	own := new(PeerError)

	return !errors.As(err, &own) && errors.Is(err, segue.ErrFenced)
}

// GossipKeys returns the gossip key of each cookie.
func GossipKeys(keys []*identity.Keys) [][]byte {
	var list [][]byte
	for _, k := range keys {
		list = append(list, k.GossipKey())
	}

	return list
}

// TwinError returns the error that makes a node exit because m is running with the same data directory or a copy of it.
func TwinError(m *ownership.Member) error {
	return fmt.Errorf("node %s is running at %s with the same data directory or a copy of it: start this node with an empty "+
		"data directory: %w", m.Name, m.Addrs.Gossip, segue.ErrFenced)
}
