package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/internal/transport"
)

// extLog is the entry of an introduction that says where the log of a node ended
// when it started: 8 bytes, big-endian. Wire.
const extLog = "log"

// introduce adds to what this node says of itself where its log ends.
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

// A peerError refuses a node for what is in its data directory.
type peerError struct{ text string }

// Error implements error.
func (e *peerError) Error() string {
	return e.text + ": keep a copy of its files, which may hold state, and restart it with an empty data directory"
}

// Unwrap returns the condition that the node is told.
func (*peerError) Unwrap() error { return segue.ErrFenced }

// checkPeer refuses nodes whose directory is not the newest, and those that a
// recovery left behind. Members of the generation before are about to follow, and
// of a newer one this node hears what becomes of it. Until its table is there, this
// node cannot tell them apart, and refuses nobody for that.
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

	// The log of a node has the entry that made it a member the last time, unless it
	// ended before it heard of that.
	if end := peer.Ext[extLog]; known && !sameClaim(m.Start, peer.Start) && len(end) == 8 && binary.BigEndian.Uint64(end) < uint64(m.Inc) {
		return &peerError{fmt.Sprintf("%s has a stale copy of the data directory of node %s, from before incarnation %d",
			peer.Name, peer.Node, m.Inc)}
	}

	if older := peer.Generation != 0 && peer.Generation < generation; older && (!known || m.Fenced && !awaited) {
		return &peerError{fmt.Sprintf("%s belongs to generation %d and was fenced when the cluster was recovered as generation %d",
			peer.Name, peer.Generation, generation)}
	}

	return nil
}

// givenUp ends this node if that is why another one refused it.
func (c *Cluster) givenUp(err error) {
	if own := new(peerError); !errors.As(err, &own) && errors.Is(err, segue.ErrFenced) {
		c.onFatal(err)
	}
}
