package bench

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
)

const (
	watchEvery  = 10 * time.Millisecond // interval between polls of a rollout
	moveTimeout = 10 * time.Minute
	bakeTime    = time.Hour // longer than any measurement
)

// A storeKind says where the nodes of a site store their state, with durability sync unless it says otherwise.
type storeKind int

const (
	noStore storeKind = iota
	embeddedStore
	productionStore // the embedded store with durability async, and the other settings of the production guide
)

// A setup describes the nodes of a site. The zero value is one node whose carts, the benchmark's sample processes,
// use no mirror or store.
type setup struct {
	workload workload
	store    storeKind
	nodes    int    // number of nodes per release
	next     string // release of the targets, "" for no targets
}

// A site is a cluster for measuring moves. Its sources and targets run in child processes. Calls go through the
// guest, a node in this program that owns no shards.
type site struct {
	*group
	setup

	sources, targets []*process // the current and the next owners of all shards
	dir              string
	guests           *nodes
	admin            *admin.Client // connected to the first source
}

// onSite starts a site without state, calls f, and stops the site.
func (b *bench) onSite(ctx context.Context, c setup, f func(ctx context.Context, s *site) error) error {
	c.workload, c.nodes = cmp.Or(c.workload, plainCarts), max(c.nodes, 1)

	return b.withDataDir(func(dir string) error {
		return b.inGroup(ctx, func(ctx context.Context, g *group) error {
			g.workload = c.workload

			return b.runSite(ctx, &site{group: g, setup: c, dir: dir}, f)
		})
	})
}

func (b *bench) runSite(ctx context.Context, s *site, f func(ctx context.Context, s *site) error) (err error) {
	// Start the sources before the guest, because the nodes that form the cluster get its shards.
	s.sources, err = s.startAll(ctx, oldRelease, s.nodes, "--shards", strconv.Itoa(b.Shards))
	if err != nil {
		return err
	}

	// Like the CLI, the client asks for the progress of the backup that precedes a rollout with --production.
	s.admin, err = admin.NewClient(admin.ClientConfig{Addr: s.sources[0].addrs.Admin, Progress: s.store == productionStore})
	if err != nil {
		return err
	}
	defer s.admin.Close()

	return b.inCluster(ctx, func(ctx context.Context, guests *nodes) error {
		s.guests = guests
		guests.seed = s.sources[0].addrs.Gossip
		guests.workload = s.group.workload

		if _, err := guests.start(ctx, guestRelease, 0); err != nil {
			return err
		}

		if s.next != "" {
			s.targets, err = s.startAll(ctx, s.next, 0)
			if err != nil {
				return err
			}
		}

		return f(ctx, s)
	})
}

// startAll starts the nodes of a release and waits until they are ready.
func (s *site) startAll(ctx context.Context, release string, expect int, flags ...string) ([]*process, error) {
	list := make([]*process, s.nodes)

	for i := range list {
		dir, err := os.MkdirTemp(s.dir, "node-")
		if err != nil {
			return nil, fmt.Errorf("create a directory: %w", err)
		}

		args := slices.Clone(flags)
		if data := filepath.Join(dir, "data"); s.store == productionStore {
			args = append(args, "--production", "--auto-rollout=false", "--durability", "async", "--data-dir", data)
		} else if s.store != noStore {
			args = append(args, "--durability", "sync", "--data-dir", data)
		}

		list[i], err = s.start(ctx, release, expect, args...)
		if err != nil {
			return nil, err
		}
	}

	for _, p := range list {
		if err := s.ready(ctx, p); err != nil {
			return nil, err
		}
	}

	return list, nil
}

// fill creates the carts, waits for their mirrors and collects the garbage of all nodes.
func (s *site) fill(ctx context.Context, client *shopper) error {
	if err := client.fill(ctx); err != nil {
		return err
	}

	if s.group.workload == mirroredCarts {
		err := until(ctx, "all carts are mirrored", func(ctx context.Context) error {
			return allMirrored(ctx, s.admin, carts, client.carts)
		})
		if err != nil {
			return err
		}
	}

	_, err := cpuOf(ctx, s.all, collect)

	return err
}

// rollOut moves all shards to the targets, and returns when the rollout has completed or its bake period begins.
// Sources and targets swap roles.
func (s *site) rollOut(ctx context.Context, ask admin.StartRequest) (admin.Rollout, error) {
	ask.To, ask.Actor = s.targets[0].release, "segue bench"
	s.sources, s.targets = s.targets, s.sources

	ro, err := s.admin.StartRollout(ctx, ask)
	if err != nil {
		return ro, err
	}

	return s.await(ctx, &ro, func(ro *admin.Rollout) bool {
		return ask.BakeMS > 0 && ro.Share.At == ro.Share.Total && ro.Phase == admin.Baking
	})
}

// await polls a rollout until it meets a condition or has completed. Any other end is an error.
func (s *site) await(ctx context.Context, from *admin.Rollout, reached func(*admin.Rollout) bool) (ro admin.Rollout, err error) {
	ctx, cancel := context.WithTimeout(ctx, moveTimeout)
	defer cancel()

	for ro = *from; err == nil && !ro.Phase.Ended() && !reached(&ro); ro, err = s.admin.Rollout(ctx, ro.Revision) {
		if !clock.Pause(ctx, watchEvery) {
			return ro, context.Cause(ctx)
		}
	}

	if err == nil && ro.Phase.Ended() && ro.Phase != admin.Completed {
		err = fmt.Errorf("rollout to %s is %s: %s", ro.To, ro.Phase, ro.Message)
	}

	return ro, err
}
