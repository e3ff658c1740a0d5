package cluster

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
func (c *Cluster) introduce() error {
	last, err := c.store.Last()
	if err != nil {
		return fmt.Errorf("data directory: %w", err)
	}

	ext := maps.Clone(c.cfg.Introduce)
	if ext == nil {
		ext = map[string][]byte{}
	}

	ext[extLog] = binary.BigEndian.AppendUint64(nil, last)
	ext[extObserver] = []byte{}
	ext[extZone], ext[extMachine] = []byte(c.cfg.Zone), []byte(c.cfg.Machine)
	c.cfg.Introduce = ext
	c.intros.locate(c.id, ext)

	id := c.store.Identity()
	c.blank.Store(id.Incarnation == 0 && id.Cluster != [16]byte{})

	return nil
}

// introExt returns the entries of a handshake. The timeline gets the space that the others leave in the frame.
func (c *Cluster) introExt() map[string][]byte {
	const reserved, spanSize = 1 << 10, 48 // upper bounds, for the other fields of the handshake and for one span

	ext, s := maps.Clone(c.cfg.Introduce), c.branch.report()
	free := wire.MaxControl - reserved

	for name, value := range ext {
		free -= len(name) + len(value)
	}

	if free > 0 {
		s.Timeline = s.Timeline[max(0, len(s.Timeline)-free/spanSize):]
		ext[extBranch], _ = wire.Marshal(&s) // its types always encode
	}

	if c.blank.Load() { // peers would take an abandoned log for a stale copy
		delete(ext, extLog)
	}

	return ext
}

// A peerError refuses a peer whose data directory is outdated.
type peerError struct{ text string }

// Error implements error.
func (e *peerError) Error() string {
	return e.text + ": keep a copy of its files, which may hold state, and restart it with an empty data directory"
}

// Unwrap returns the error whose code is sent to the peer.
func (*peerError) Unwrap() error { return segue.ErrFenced }

// checkPeer refuses a peer that is too old, that a recovery from quorum loss excluded, or that runs on a copy of a data directory. It
// accepts other members of an older generation, because they are about to adopt the current one. It also accepts
// peers of a newer generation, from which this node learns whether it is still a member.
//
// A peer exits if it is refused with [segue.ErrFenced]. A peer of the same generation that has a lease never gets that
// error.
func (c *Cluster) checkPeer(proto string, peer transport.Intro) error {
	if peer.Node == c.id && peer.Start != c.start {
		return &peerError{fmt.Sprintf("%s and %s run on the same data directory or copies of it", peer.Name, c.cfg.Name)}
	}

	if err := cmp.Or(c.checkVersion(&peer), c.checkGeneration(&peer)); err != nil {
		return err
	}

	s, stated := branchOf(&peer)

	if _, generation := c.identityOfCluster(); stated && peer.Generation == generation && c.branch.meet(&peer, &s) {
		return c.branch.refusal(proto, &peer, &s)
	}

	// An incarnation is the log index of its Join, so a log that ends before m.Inc comes from a stale copy of the
	// directory. The exception is a node that exited before it received its Join entry. It is recognized by its
	// claim, the part of the start token that changes only after the node has seen a join succeed.
	m := c.lastJoin(peer.Node, stated && !s.Joined)
	if end := peer.Ext[extLog]; !sameClaim(m.Start, peer.Start) && len(end) == 8 && binary.BigEndian.Uint64(end) < uint64(m.Inc) {
		if s.Leased {
			return fmt.Errorf("%s has a lease, but %s follows a copy of its data directory: %w", peer.Name, c.cfg.Name, segue.ErrRetry)
		}

		return &peerError{fmt.Sprintf("%s has a stale copy of the data directory of node %s, from before incarnation %d",
			peer.Name, peer.Node, m.Inc)}
	}

	return c.branch.duplicate(proto, &peer, &s)
}

// checkGeneration refuses a peer that a recovery from quorum loss excluded.
func (c *Cluster) checkGeneration(peer *transport.Intro) (err error) {
	c.machine.View(func(t *ownership.Table) {
		m, known := t.Members[peer.Node]

		if older := peer.Generation != 0 && peer.Generation < t.Generation; older && (!known || (m.Fenced && !t.Awaited(peer.Node))) {
			err = &peerError{fmt.Sprintf("%s belongs to generation %d and was fenced when the cluster was recovered as generation %d",
				peer.Name, peer.Generation, t.Generation)}
		}
	})

	return err
}

// lastJoin returns a node's entry in the table, or the zero Member. After a restart of all nodes, the table lags until
// there is a leader. A peer that is starting too is therefore judged by the committed part of the stored log.
func (c *Cluster) lastJoin(node segue.NodeID, starting bool) (m ownership.Member) {
	stored, committed := c.remembered.Members[node], c.raft.Timeline().End()

	c.machine.View(func(t *ownership.Table) {
		m = t.Members[node]

		if inc := uint64(stored.Inc); starting && t.Index < inc && inc <= committed {
			m = stored
		}
	})

	return m
}

// exitIfFenced stops this node if err shows that a peer refused it as fenced.
func (c *Cluster) exitIfFenced(err error) {
	if refusedAsFenced(err) {
		c.onFatal(err)
	}
}

func refusedAsFenced(err error) bool {
	own := new(peerError)

	return !errors.As(err, &own) && errors.Is(err, segue.ErrFenced)
}

func gossipKeys(keys []*identity.Keys) [][]byte {
	var list [][]byte
	for _, k := range keys {
		list = append(list, k.GossipKey())
	}

	return list
}

// twinError returns the error that makes a node exit because m is running with the same data directory or a copy of it.
func twinError(m *ownership.Member) error {
	return fmt.Errorf("node %s is running at %s with the same data directory or a copy of it: start this node with an empty "+
		"data directory: %w", m.Name, m.Addrs.Gossip, segue.ErrFenced)
}
