package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/segue-cluster/segue/cluster/gossip"
)

// maxNamedSeeds is the number of pending seeds that an error lists.
const maxNamedSeeds = 5

var errSilentSeed = errors.New("a cluster may already be running there; if none is, remove the address from --join " +
	"or restart with --ignore-silent-seeds")

// mayForm returns nil if this node has ruled out that its seeds lead to an existing cluster.
func (c *Cluster) mayForm() error {
	pending := c.gossip.PendingSeeds()
	if c.cfg.IgnoreSilentSeeds {
		pending = slices.DeleteFunc(pending, func(s gossip.PendingSeed) bool { return s.Silent })
	}

	if len(pending) > 0 {
		return awaitSeeds(pending)
	}

	for _, m := range c.gossip.Members() {
		if inCluster(m) {
			return fmt.Errorf("%s already belongs to a cluster", m.Name)
		}
	}

	return nil
}

// SeeksQuorum reports whether this node waits for peers with which to form a cluster, or to restart its
// own, and its seeds lead to none that runs.
func (c *Cluster) SeeksQuorum() bool {
	if c.Joined() {
		return false
	}

	if !c.raft.HasState() {
		return c.cfg.Expect > 0 && c.mayForm() == nil
	}

	return len(c.gossip.PendingSeeds()) == 0 &&
		!slices.ContainsFunc(c.gossip.Members(), func(m gossip.Member) bool { return m.Status.Live() && m.Meta.Flags.Has(gossip.FlagLeader) })
}

// inCluster reports whether m is a live peer that belongs to a formed cluster.
func inCluster(m gossip.Member) bool {
	return !m.Self && m.Status.Live() && !m.Meta.Flags.Has(gossip.FlagVirgin)
}

func awaitSeeds(pending []gossip.PendingSeed) error {
	var names []string
	for _, s := range pending[:min(len(pending), maxNamedSeeds)] {
		names = append(names, s.Addr)
	}

	list := strings.Join(names, ", ")
	if more := len(pending) - len(names); more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}

	if slices.ContainsFunc(pending, func(s gossip.PendingSeed) bool { return s.Silent }) {
		return fmt.Errorf("not forming a cluster: no response from seed %s: %w", list, errSilentSeed)
	}

	return fmt.Errorf("waiting for a response from seed %s", list)
}
