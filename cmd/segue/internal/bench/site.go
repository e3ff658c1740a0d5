package bench

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/store/pgstore"
)

const (
	watchEvery         = 10 * time.Millisecond // interval between polls of a rollout
	heapSampleInterval = 20 * time.Millisecond // interval between samples of a node's memory
	moveTimeout        = 10 * time.Minute
	bakeTime           = time.Hour // longer than any measurement
)

// A storeKind says where the nodes of a site store their state, with durability sync unless it says otherwise.
type storeKind int

const (
	noStore storeKind = iota
	embeddedStore
	postgresStore
	productionStore // the embedded store with durability async, and the other settings of the production guide
)

// A setup describes the nodes of a site. The zero value is one node whose carts, the benchmark's sample processes,
// use no timer, mirror or store.
type setup struct {
	workload         workload
	store            storeKind
	nodes            int    // number of nodes per release
	next             string // release of the targets, "" for no targets
	separateMachines bool   // nodes cannot detect each other's exit through lock files, as on different machines
}

// A site is a cluster for measuring moves. Its sources and targets run in child processes. Calls go through the
// guest, a node in this program that owns no shards.
type site struct {
	*group
	setup

	sources, targets []*process // the current and the next owners of all shards
	dir              string
	shared           *pgstore.Store // the guest's store, or nil
	guests           *nodes
	admin            *admin.Client // connected to the first source
	timeout          time.Duration // limits one rollout
}

// onSite starts a site without state, calls f, and stops the site.
func (b *bench) onSite(ctx context.Context, c setup, f func(ctx context.Context, s *site) error) error {
	c.workload, c.nodes = cmp.Or(c.workload, plainCarts), max(c.nodes, 1)

	run := func(shared *pgstore.Store, environ ...string) error {
		return b.withDataDir(func(dir string) error {
			return b.inGroup(ctx, func(ctx context.Context, g *group) error {
				g.workload, g.environ = c.workload, environ

				return b.runSite(ctx, &site{group: g, setup: c, dir: dir, shared: shared, timeout: moveTimeout}, f)
			})
		})
	}

	if c.store != postgresStore {
		return run(nil)
	}

	return b.withSchema(ctx, func(dsn string) error {
		db, err := pgstore.Open(dsn)
		if err != nil {
			return err
		}
		defer db.Close()

		return run(db, postgresVariable+"="+dsn, "PGPASSWORD="+os.Getenv("PGPASSWORD"))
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
		guests.store = s.shared

		if _, err := guests.start(ctx, guestRelease, 0); err != nil {
			return err
		}

		if s.next != "" {
			if err := s.renew(ctx); err != nil {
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

		if s.separateMachines {
			args = append(args, "--machine", filepath.Base(dir))
			s.environ = append(s.environ, "TMPDIR="+dir) // overrides earlier TMPDIR entries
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

// renew starts new targets.
func (s *site) renew(ctx context.Context) (err error) {
	s.targets, err = s.startAll(ctx, s.next, 0)

	return err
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

// caller returns a caller that reaches the given number of processes through the guest.
func (s *site) caller(processes int) *caller { return newCaller(processes, s.guests.all[0]) }

// move rolls all shards out to the targets in one stage, and returns the completed rollout. It calls the callback
// when the last shard has arrived. Sources and targets swap roles.
func (s *site) move(ctx context.Context, ask admin.StartRequest, arrived func()) (admin.Rollout, error) {
	ask.Stages = []int{100}

	ro, err := s.rollOut(ctx, ask, arrived)
	if err != nil || ro.Phase != admin.Baking {
		return ro, err
	}

	return s.finalize(ctx, &ro)
}

// rollOut is like [site.move], but keeps the request's stages and returns as soon as a bake period begins.
func (s *site) rollOut(ctx context.Context, ask admin.StartRequest, arrived func()) (admin.Rollout, error) {
	ask.To, ask.Actor = s.targets[0].release, "segue bench"
	s.sources, s.targets = s.targets, s.sources

	ro, err := s.admin.StartRollout(ctx, ask)
	if err != nil {
		return ro, err
	}

	bake := ask.BakeMS > 0

	ro, err = s.await(ctx, &ro, func(ro *admin.Rollout) bool {
		return ro.Share.At == ro.Share.Total && (!bake || ro.Phase == admin.Baking)
	})
	if err != nil {
		return ro, err
	}

	arrived()

	return s.await(ctx, &ro, func(*admin.Rollout) bool { return bake })
}

// finalize ends the bake period of a rollout.
func (s *site) finalize(ctx context.Context, ro *admin.Rollout) (admin.Rollout, error) {
	if _, err := s.admin.FinalizeRollout(ctx, ro.Revision); err != nil {
		return *ro, err
	}

	return s.await(ctx, ro, func(*admin.Rollout) bool { return false })
}

// await polls a rollout until it meets a condition or has completed. Any other end is an error.
func (s *site) await(ctx context.Context, from *admin.Rollout, reached func(*admin.Rollout) bool) (ro admin.Rollout, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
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

// resourceUsage returns the resource usage of the first source and target, after a garbage collection.
func (s *site) resourceUsage(ctx context.Context) (source, target resourceUsage, err error) {
	return usageOfBoth(ctx, s.sources[0], s.targets[0], collect)
}

func usageOfBoth(ctx context.Context, a, b *process, line string) (ofA, ofB resourceUsage, err error) {
	ofA, err = a.resourceUsage(ctx, line)
	if err == nil {
		ofB, err = b.resourceUsage(ctx, line)
	}

	return ofA, ofB, err
}

// peakHeap calls f, and returns the peak live heap of the first source and target during the call.
func (s *site) peakHeap(ctx context.Context, f func() error) (source, target uint64, err error) {
	var (
		wg    sync.WaitGroup
		asked error
		from  = s.sources[0]
		to    = s.targets[0]
		over  = make(chan struct{})
	)

	wg.Go(func() {
		tick := time.NewTicker(heapSampleInterval)
		defer tick.Stop()

		for asked == nil {
			select {
			case <-tick.C:
			case <-over:
				return
			}

			var a, b resourceUsage

			a, b, asked = usageOfBoth(ctx, from, to, "")
			source, target = max(source, a.Live), max(target, b.Live)
		}
	})

	err = f()

	close(over)
	wg.Wait()

	if err == nil {
		err = asked
	}

	return source, target, err
}
