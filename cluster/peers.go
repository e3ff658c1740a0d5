package cluster

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/gossip"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/internal/transport"
)

// extLog is the handshake entry that holds a node's last log index at startup, as 8 big-endian bytes. It is part
// of the wire format.
const extLog = "log"

// introduce adds two entries to this node's handshake: extLog, and extObserver, which says that it can run as an
// observer.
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
	c.cfg.Introduce = ext

	return nil
}

// A peerError refuses a peer whose data directory is outdated.
type peerError struct{ text string }

// Error implements error.
func (e *peerError) Error() string {
	return e.text + ": keep a copy of its files, which may hold state, and restart it with an empty data directory"
}

// Unwrap returns the error whose code is sent to the peer.
func (*peerError) Unwrap() error { return segue.ErrFenced }

// checkPeer refuses a peer that has a stale copy of a data directory, or that a recovery from quorum loss
// excluded. It accepts other members of an older generation, because they are about to adopt the current one. It
// also accepts peers of a newer generation, from which this node learns whether it is still a member. Until this
// node has a table, it refuses no peer.
func (c *Cluster) checkPeer(_ string, peer transport.Intro) error {
	var (
		m          ownership.Member
		known      bool
		awaited    bool
		generation uint64
	)

	c.machine.View(func(t *ownership.Table) {
		m, known = t.Members[peer.Node]
		generation, awaited = t.Generation, t.Awaited(peer.Node)
	})

	// An incarnation is the log index of its Join, so a log that ends before m.Inc comes from a stale copy of the
	// directory. The exception is a node that exited before it received its Join entry. It is recognized by its
	// claim, the part of the start token that changes only after the node has seen a join succeed.
	if end := peer.Ext[extLog]; known && !sameClaim(m.Start, peer.Start) && len(end) == 8 && binary.BigEndian.Uint64(end) < uint64(m.Inc) {
		return &peerError{fmt.Sprintf("%s has a stale copy of the data directory of node %s, from before incarnation %d",
			peer.Name, peer.Node, m.Inc)}
	}

	if older := peer.Generation != 0 && peer.Generation < generation; older && (!known || (m.Fenced && !awaited)) {
		return &peerError{fmt.Sprintf("%s belongs to generation %d and was fenced when the cluster was recovered as generation %d",
			peer.Name, peer.Generation, generation)}
	}

	return nil
}

// exitIfFenced stops this node if err shows that a peer refused it as fenced.
func (c *Cluster) exitIfFenced(err error) {
	if own := new(peerError); !errors.As(err, &own) && errors.Is(err, segue.ErrFenced) {
		c.onFatal(err)
	}
}

func (c *Cluster) statusOf(ctx context.Context, id segue.NodeID) (Status, error) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	var s Status

	sent := c.cfg.Clock()

	err := c.ask(ctx, id, opStatus, &struct{}{}, &s)
	if err == nil {
		c.cfg.Time.Observe(id, s.Time, sent)
	}

	return s, err
}

// findLeader returns the leader known to the local Raft instance, or else to a peer.
func (c *Cluster) findLeader(ctx context.Context) (segue.NodeID, error) {
	if id, ok := c.raft.Leader(); ok {
		return id, nil
	}

	var why error = segue.ErrNoLeader

	for _, m := range c.gossip.Members() {
		if m.Self || !m.Status.Live() || m.Meta.Flags.Has(gossip.FlagVirgin) {
			continue
		}

		s, err := c.statusOf(ctx, m.Node)
		if err == nil && !s.Leader.IsZero() {
			return s.Leader, nil
		}

		if err != nil { // drop err's code, which concerns the peer but could make enter give up
			why = fmt.Errorf("%s was discovered but is not responding; check that this node can reach its data port: %s",
				m.Name, err.Error())
		}
	}

	return segue.NodeID{}, why
}

// Greet ensures that this node has received a peer's handshake.
func (c *Cluster) Greet(ctx context.Context, id segue.NodeID) error {
	_, err := c.statusOf(ctx, id)

	return err
}
