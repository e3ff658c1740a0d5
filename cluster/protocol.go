package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/net/transport"
)

// previousVersion is the oldest version of Segue with which this one shares a cluster.
const previousVersion = "0.7.0"

// ErrOlderVersion is part of [Cluster.Waiting] while a node of an older version of Segue runs. It names the two ways to upgrade.
const ErrOlderVersion adviceError = "deploy Segue " + previousVersion + " first or, if the state is on disks that outlast the nodes, " +
	"stop all nodes, old and new, and start this version on the old data directories"

// A protocolRange is the inclusive range of the protocol versions that a node speaks, and its version of Segue.
type protocolRange struct {
	min, max uint16
	build    string
}

// ownProtocols has the protocols of the previous version and of this one.
var ownProtocols = protocolRange{min: 10, max: 11, build: segue.Version}

// excludes reports whether a handshake is that of a version before [previousVersion].
//
// Kept for 0.7.0: it has no protocol of its own, so only its build tells it from the version before it.
func (p protocolRange) excludes(peer *transport.Intro) bool {
	return peer.ProtoMax < uint32(p.min) || (peer.ProtoMax == uint32(p.min) && peer.Build != previousVersion)
}

// checkVersion refuses the handshake of an older node. The code is not [segue.ErrUnsupported], which such a node would take for
// an answer to its request.
func (c *Cluster) checkVersion(peer *transport.Intro) error {
	if !c.protocols.excludes(peer) {
		return nil
	}

	c.intros.refuse(peer)

	return fmt.Errorf("%w: %w", olderError(peer.Name), segue.ErrRetry)
}

func olderError(name string) error {
	return fmt.Errorf("%s runs a version of Segue before %s, which cannot share a cluster with Segue %s: %w",
		name, previousVersion, segue.Version, ErrOlderVersion)
}

// olderPeers returns the live nodes in gossip that are known to run a version before [previousVersion].
func (c *Cluster) olderPeers() []gossip.Member {
	return slices.DeleteFunc(c.gossip.Members(), func(m gossip.Member) bool {
		return !m.Status.Live() || (m.Meta.ProtoMax >= c.protocols.min && !c.intros.refused(m.Node, m.Start))
	})
}

// RunsPreviousVersion reports whether gossip lists a node of a release that is built with the previous version of Segue.
func (c *Cluster) RunsPreviousVersion(release string) bool {
	return slices.ContainsFunc(c.gossip.Members(), func(m gossip.Member) bool {
		return m.Meta.ProtoMax < c.protocols.max && m.Meta.Release == release
	})
}

// olderMembers returns the members that [Cluster.olderPeers] shows to be running.
func (c *Cluster) olderMembers(t *ownership.Table) (members []ownership.Member) {
	for _, peer := range c.olderPeers() {
		if m := t.Members[peer.Node]; m.Start == peer.Start && !m.Fenced {
			members = append(members, m)
		}
	}

	return members
}

// hearOlderMembers keeps the leader from fencing an older host that still runs, because its memory may hold the only copy of a
// shard. The host cannot renew its lease here, so it is suspended as in a partition, and gets no further shards or mirrors.
func (c *Cluster) hearOlderMembers(t *ownership.Table) {
	for _, m := range c.olderMembers(t) {
		if m.Hosting { // Hear counts only from the revocation on, and the fence may be due at the same time
			c.leases.RevokeToSuspend(&m, c.cfg.Clock())
		}

		c.leases.Hear(&m, 0, c.cfg.Clock())
	}
}

// awaitOlderMembers refuses to admit a node while an older member runs. The node could not reach that member's shards, and
// by turning ready would let an orchestrator stop it. It runs on the leader.
func (c *Cluster) awaitOlderMembers() (wait error) {
	c.machine.View(func(t *ownership.Table) {
		if older := c.olderMembers(t); len(older) > 0 {
			wait = fmt.Errorf("%w: %w", olderError(older[0].Name), segue.ErrRetry)
		}
	})

	return wait
}

// checkVersions stands in for [Cluster.awaitOlderMembers] unless a node of this version leads. Gossip cannot tell whether an
// older node is a member, so each one that runs keeps this node from joining or forming a cluster.
func (j *joiner) checkVersions(ctx context.Context) error {
	if slices.ContainsFunc(j.gossip.Members(), func(m gossip.Member) bool {
		return m.Status.Live() && m.Meta.Flags.Has(gossip.FlagLeader) && m.Meta.ProtoMax >= j.c.protocols.max
	}) {
		return nil
	}

	j.greetUnknownVersions(ctx)

	older := j.c.olderPeers()
	if i := slices.IndexFunc(older, inCluster); i >= 0 {
		j.olderMember.Store(new(older[i].Name))
	}

	if len(older) > 0 {
		return olderError(older[0].Name.String())
	}

	return nil
}

// greetUnknownVersions exchanges handshakes with the live peers whose gossip does not tell whether they are older.
//
// Kept for 0.7.0: see [protocolRange.excludes].
func (j *joiner) greetUnknownVersions(ctx context.Context) {
	var greeting sync.WaitGroup

	for _, m := range j.gossip.Members() {
		known := j.c.intros.start(m.Node) == m.Start || j.c.intros.refused(m.Node, m.Start)
		if m.Status.Live() && m.Meta.ProtoMax == j.c.protocols.min && !known {
			greeting.Go(func() { _ = j.c.Greet(ctx, m.Node) }) // the handshake records its outcome
		}
	}

	greeting.Wait()
}
