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
	"github.com/segue-cluster/segue/internal/clock"
	"github.com/segue-cluster/segue/store/pgstore"
)

const (
	watchEvery  = 10 * time.Millisecond // between two looks at a rollout
	weighEvery  = 20 * time.Millisecond // between two looks at the memory of a node
	moveTimeout = 10 * time.Minute
	bakeTime    = time.Hour // longer than any measurement
)

// A storeKind says where the nodes of a site store their state, with durability sync.
type storeKind int

const (
	noStore storeKind = iota
	embeddedStore
	postgresStore
)

// A setup describes the nodes of a site. The zero value is one node with plain carts.
type setup struct {
	workload workload
	store    storeKind
	nodes    int    // of each release
	next     string // release of the targets, "" for no targets
	apart    bool   // nodes cannot see each other's exit, as on different machines
}

// site is where processes are moved: sources and targets, which are processes
// of the system, and a guest in this program. It owns nothing, and calls go
// through it.
type site struct {
	*group
	setup

	sources, targets []*process // where everything is, and where it goes next
	dir              string
	shared           *pgstore.Store // of the guest, nil for none
	guests           *nodes
	admin            *admin.Client // of the first source
	timeout          time.Duration // of a rollout
}

// onSite calls f with a site without processes, and ends it.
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
	// The guest would get shards if it were in the cluster first.
	if s.sources, err = s.startAll(ctx, oldRelease, s.nodes, "--shards", strconv.Itoa(b.Shards)); err != nil {
		return err
	}

	if s.admin, err = admin.NewClient(admin.ClientConfig{Addr: s.sources[0].addrs.Admin}); err != nil {
		return err
	}
	defer s.admin.Close()

	return b.inCluster(ctx, func(ctx context.Context, guests *nodes) error {
		s.guests = guests
		guests.seed, guests.workload, guests.store = s.sources[0].addrs.Gossip, s.group.workload, s.shared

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
		if s.store != noStore {
			args = append(args, "--durability", "sync", "--data-dir", filepath.Join(dir, "data"))
		}

		if s.apart {
			args = append(args, "--machine", filepath.Base(dir))
			s.environ = append(s.environ, "TMPDIR="+dir) // the last one counts
		}

		if list[i], err = s.start(ctx, release, expect, args...); err != nil {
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
		err := until(ctx, "all carts are mirrored", func(ctx context.Context) error { return allMirrored(ctx, s.admin, carts, client.carts) })
		if err != nil {
			return err
		}
	}

	_, err := cpuOf(ctx, s.all, collect)

	return err
}

// caller calls so many processes.
func (s *site) caller(processes int) *caller { return newCaller(processes, s.guests.all[0]) }

// move moves everything to the target in the way that ask says, calls there when it
// has arrived, and returns the rollout when it has ended. Then the target is the
// source.
func (s *site) move(ctx context.Context, ask admin.StartRequest, there func()) (admin.Rollout, error) {
	ask.Stages = []int{100}

	ro, err := s.rollOut(ctx, ask, there)
	if err != nil || ro.Phase != admin.Baking {
		return ro, err
	}

	return s.finalize(ctx, &ro)
}

// rollOut is move with the stages that ask has, but returns as soon as a bake period begins.
func (s *site) rollOut(ctx context.Context, ask admin.StartRequest, there func()) (admin.Rollout, error) {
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

	there()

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

// taken returns what source and target have taken so far, after a garbage collection.
func (s *site) taken(ctx context.Context) (source, target taken, err error) {
	return bothTaken(ctx, s.sources[0], s.targets[0], collect)
}

func bothTaken(ctx context.Context, a, b *process, line string) (ofA, ofB taken, err error) {
	if ofA, err = a.taken(ctx, line); err == nil {
		ofB, err = b.taken(ctx, line)
	}

	return ofA, ofB, err
}

// weighed calls f, which moves everything, and returns the most memory that source
// and target had in use meanwhile, after a collection of garbage.
func (s *site) weighed(ctx context.Context, f func() error) (source, target uint64, err error) {
	var (
		wg    sync.WaitGroup
		asked error
		from  = s.sources[0]
		to    = s.targets[0]
		over  = make(chan struct{})
	)

	wg.Go(func() {
		tick := time.NewTicker(weighEvery)
		defer tick.Stop()

		for asked == nil {
			select {
			case <-tick.C:
			case <-over:
				return
			}

			var a, b taken

			a, b, asked = bothTaken(ctx, from, to, "")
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
