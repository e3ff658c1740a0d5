package node

import (
	"cmp"
	"context"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout"
	"github.com/segue-cluster/segue/internal/net/transport"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/storage"
)

// openCluster creates the control plane.
func (n *Node) openCluster(shared *core.Config, stored *storage.Config) error {
	if err := n.resolveClusterName(); err != nil {
		return err
	}

	keys, files, err := n.cfg.cookieKeys()
	if err != nil {
		return fmt.Errorf("cookie: %w", err)
	}

	manifests, err := wire.Marshal(shared.Registry.Manifests())
	if err != nil {
		return fmt.Errorf("encode the schemas: %w", err)
	}

	steps, err := wire.Marshal(shared.Contract().Steps)
	if err != nil {
		return fmt.Errorf("encode the steps: %w", err)
	}

	options, err := wire.Marshal(shared.Options)
	if err != nil {
		return fmt.Errorf("encode the options of kinds: %w", err)
	}

	catalog := shared.Catalog()
	introduction := stored.Introduce(map[string][]byte{
		peer.ExtManifests:   manifests,
		peer.ExtCatalog:     catalog.Encode(),
		peer.ExtSteps:       steps,
		peer.ExtOptions:     options,
		image.ExtLargeState: {},
		image.ExtPatches:    {},
		image.ExtMajors:     {},
	})

	n.cluster, err = cluster.New(n.withCallbacks(cluster.Config{
		Name:               n.name,
		Claim:              n.claim,
		FormerBuilds:       stored.FormerBuilds(),
		Keys:               keys[0],
		Accept:             keys[1:],
		Cookies:            files,
		Bind:               n.cfg.Bind,
		Data:               n.cfg.Data,
		Advertise:          n.cfg.Advertise,
		AdvertiseDataPort:  n.cfg.AdvertiseDataPort,
		SharedDir:          n.sharedDir(),
		Zone:               n.cfg.Zone,
		Machine:            n.cfg.Machine,
		Addrs:              ownership.Addrs{Admin: addrOf(n.http.admin), Gateway: addrOf(n.http.gateway), Ops: addrOf(n.http.ops)},
		Join:               n.cfg.Join,
		Expect:             cmp.Or(n.cfg.Expect, n.cfg.FormAgain),
		JoinListsAll:       n.cfg.FormAgain > 0,
		Terms:              n.cfg.terms(),
		Voters:             n.cfg.Voters,
		GrowVoters:         !n.cfg.Volatile,
		Shards:             n.cfg.Shards,
		DataDir:            n.cfg.DataDir,
		Keeper:             len(shared.Kinds.Kinds) == 0,
		Automatic:          n.cfg.drivesRollouts(),
		FailoverAfter:      n.cfg.FailoverAfter,
		FenceAfter:         n.cfg.FenceAfter,
		NoEarlyFence:       !n.cfg.FenceEarly,
		BalanceAfter:       n.cfg.BalanceAfter,
		Storage:            stored.Policy.Storage,
		FirstGeneration:    stored.FirstGeneration(),
		Introduce:          introduction,
		IgnoreSilentSeeds:  n.cfg.IgnoreSilentSeeds,
		IgnoreForeignSeeds: n.cfg.IgnoreForeignSeeds,
		Clock:              n.cfg.Clock,
		Time:               shared.Time,
		Network:            n.cfg.Network,
		Logger:             n.log,
		Protocols:          []string{transport.HTTP},
	}))

	return err
}

// withCallbacks adds the cluster's callbacks to its configuration. The cluster is built first, so each callback looks
// up its subsystem when it is called. Only OnFatal may be called before the cluster runs.
func (n *Node) withCallbacks(c cluster.Config) cluster.Config {
	c.Applied = func(u cluster.Update) { n.operate.Plane.Applied(u) }
	c.Leased = func() { n.core.Lifecycle.Leased() }
	c.Counts = func() map[segue.ShardID]uint64 { return n.core.Lifecycle.Counts() }
	c.Mirrored = func() []segue.ShardID { return n.operate.Plane.Mirrored() }
	c.Checkpointed = func() segue.Incarnation { return n.storage.Restorer.Latest() }
	c.Judgement = func() rollout.Judgement { return n.release.Gates.Judgement() }
	c.AwaitsSuccessor = func() bool { return n.core.Lifecycle.AwaitsSuccessor.Load() }
	c.Heirs = func() ownership.Heirs { return n.operate.Drainer.Heirs() }
	c.Kept = func(ctx context.Context) (segue.Incarnation, []segue.ShardID) { return n.storage.Offer(ctx) }
	c.Standings = func() map[segue.ShardID]coverage.Standing { return n.storage.Standings() }
	c.Asked = func(ctx context.Context, from segue.NodeID, b []byte) ([]byte, error) {
		return n.core.ServePeer(ctx, from, b)
	}
	c.Profile = func() ownership.Profile { return n.operate.Profile() }
	c.OnFatal = n.fatal
	c.Introduced = func(id segue.NodeID, entries map[string][]byte) {
		n.storage.Peers.Introduced(id, entries)
		n.core.Introduced(id, entries)
	}

	return c
}
