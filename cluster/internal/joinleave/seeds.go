package joinleave

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// maxNamedSeeds is the number of pending seeds that an error lists.
const maxNamedSeeds = 5

var errRenamedSeed = errors.New("the cluster that holds the state may be running there; set --cluster to its name; " +
	"to form a separate cluster, remove the address from --join or restart with --ignore-foreign-seeds")

// A seedProbe caches the result of [joiner.otherCluster] until gossip tries the seeds again.
type seedProbe struct {
	mu  sync.Mutex // guards the fields below
	try int        // how often gossip had tried the seeds when err was set, plus 1; 0 if nothing is cached
	err error
}

// otherCluster returns an error if a seed is a node of a cluster with a different name. Such a node closes a
// gossip connection, but so does a proxy without a backend. Only the certificate at the data port tells them apart.
func (j *joiner) otherCluster(ctx context.Context) error {
	seeds := j.seedsToProbe()
	if len(seeds) == 0 {
		return nil
	}

	p := &j.seedProbe

	p.mu.Lock()
	defer p.mu.Unlock()

	if try := j.gossip.JoinState().Tries + 1; try != p.try {
		p.try = try
		p.err = j.probe(ctx, seeds)
	}

	if p.err != nil {
		return fmt.Errorf("not forming a cluster: %w: %w", p.err, errRenamedSeed)
	}

	return nil
}

// seedsToProbe returns the seeds that may belong to a cluster with a different name, unless such seeds are ignored.
func (j *joiner) seedsToProbe() []string {
	if j.cfg.IgnoreForeignSeeds {
		return nil
	}

	return j.gossip.HungUpSeeds()
}

// pendingSeeds returns the seeds that may belong to an existing cluster. With a shared store, a node that is down
// has no state that a new cluster would lack.
func (j *joiner) pendingSeeds() []gossip.PendingSeed {
	return slices.DeleteFunc(j.gossip.PendingSeeds(), func(s gossip.PendingSeed) bool {
		return (s.Foreign && j.cfg.IgnoreForeignSeeds) || (s.Refused && j.cfg.Storage == ownership.StorageShared)
	})
}

// mayForm returns nil if this node has ruled out that its seeds lead to an existing cluster.
func (j *joiner) mayForm() error {
	if name := j.olderMember.Load(); name != nil { // even if it has stopped since: the state is in its cluster
		return fmt.Errorf("not forming a cluster: %w", local.OlderError(name.String()))
	}

	pending := j.pendingSeeds()
	if j.cfg.IgnoreSilentSeeds {
		pending = slices.DeleteFunc(pending, func(s gossip.PendingSeed) bool { return s.Silent })
	}

	if len(pending) > 0 {
		return j.awaitSeeds(pending)
	}

	for _, m := range j.gossip.Members() {
		if local.InCluster(m) {
			return fmt.Errorf("%s already belongs to a cluster", m.Name)
		}
	}

	return nil
}

// SeeksQuorum reports whether this node is waiting for enough peers to form a new cluster or to restart its
// existing cluster, and has found no running cluster through its seeds. A failed lookup,
// or a seed that closes the connection, may hide one.
func (s *Subsystem) SeeksQuorum() bool { return s.joiner.seeksQuorum() }

func (j *joiner) seeksQuorum() bool {
	if j.local.Joined() || j.gossip.LookupFails() || len(j.seedsToProbe()) > 0 {
		return false
	}

	if !j.local.Remembered.Formed() { // Raft state does not prove membership: a new node receives the log before it joins
		return j.cfg.Expect > 0 && j.mayForm() == nil
	}

	return len(j.pendingSeeds()) == 0 &&
		!slices.ContainsFunc(j.gossip.Members(), func(m gossip.Member) bool {
			return m.Status.Live() && m.Meta.Flags.Has(gossip.FlagLeader)
		})
}

// awaitSeeds returns why pending seeds block formation.
func (j *joiner) awaitSeeds(pending []gossip.PendingSeed) error {
	those := func(are func(gossip.PendingSeed) bool) []gossip.PendingSeed {
		return slices.DeleteFunc(slices.Clone(pending), func(s gossip.PendingSeed) bool { return !are(s) })
	}

	if foreign := those(func(s gossip.PendingSeed) bool { return s.Foreign }); len(foreign) > 0 {
		return fmt.Errorf("not forming a cluster: %w: seed %s has a different cookie, and this node's derives key %s: %w",
			gossip.ErrCookieMismatch, listSeeds(foreign), j.cfg.Keys.ID(), local.AdviceError(j.cfg.Terms.ForeignSeed()))
	}

	if cached := those(func(s gossip.PendingSeed) bool { return s.Cached }); len(cached) > 0 {
		return fmt.Errorf("waiting for addresses of %s that cannot have been cached before this node started", listSeeds(cached))
	}

	if silent := those(func(s gossip.PendingSeed) bool { return s.Silent }); len(silent) > 0 {
		return fmt.Errorf("not forming a cluster: no response from seed %s: %w",
			listSeeds(silent), local.AdviceError(j.cfg.Terms.SilentSeed(silent[0].Addr)))
	}

	if refusing := those(func(s gossip.PendingSeed) bool { return s.Refused }); len(refusing) > 0 {
		return fmt.Errorf("not forming a cluster: no node is listening at seed %s: %w",
			listSeeds(refusing), local.AdviceError(j.cfg.Terms.RefusingSeed()))
	}

	return fmt.Errorf("waiting for a response from seed %s", listSeeds(pending))
}

func listSeeds(seeds []gossip.PendingSeed) string {
	var names []string
	for _, s := range seeds[:min(len(seeds), maxNamedSeeds)] {
		names = append(names, s.Addr)
	}

	list := strings.Join(names, ", ")
	if more := len(seeds) - len(names); more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}

	return list
}

// oneCluster returns an error if the peers of a new node belong to different clusters.
// Only an operator can tell which is the right one.
func oneCluster(peers []gossip.Member) error {
	first := slices.IndexFunc(peers, local.InCluster)

	for _, m := range peers {
		if local.InCluster(m) && m.Meta.Cluster != peers[first].Meta.Cluster {
			return fmt.Errorf("the seeds lead to two clusters, those of %s and %s; %s: %w",
				peers[first].Name, m.Name, local.ForeignRemedy, segue.ErrWrongCluster)
		}
	}

	return nil
}
