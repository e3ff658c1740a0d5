package bench

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/clock"
)

const (
	watchEvery  = 10 * time.Millisecond // between two looks at a rollout
	weighEvery  = 20 * time.Millisecond // between two looks at the memory of a node
	moveTimeout = 10 * time.Minute
	bakeTime    = time.Hour // longer than any measurement
)

// site is where processes are moved: a source and a target, which are processes
// of the system, and a guest in this program. It owns nothing, and calls go
// through it.
type site struct {
	*group

	source, target *process // where everything is, and where it goes next
	next           string   // release of new targets
	guests         *nodes
	admin          *admin.Client // of the first source
	timeout        time.Duration // of a rollout
}

// onSite calls f with a site without processes, and ends it.
func (b *bench) onSite(ctx context.Context, next string, f func(ctx context.Context, s *site) error) error {
	return b.inGroup(ctx, func(ctx context.Context, g *group) error {
		source, err := g.start(ctx, oldRelease, 1, "--shards", strconv.Itoa(b.Shards))
		if err != nil {
			return err
		}

		// The guest would get shards if it were in the cluster first.
		if err := g.ready(ctx, source); err != nil {
			return err
		}

		admin, err := admin.NewClient(admin.ClientConfig{Addr: source.addrs.Admin})
		if err != nil {
			return err
		}
		defer admin.Close()

		return b.inCluster(ctx, func(ctx context.Context, guests *nodes) error {
			guests.seed = source.addrs.Gossip
			if _, err := guests.start(ctx, guestRelease, 0); err != nil {
				return err
			}

			s := &site{group: g, source: source, next: next, guests: guests, admin: admin, timeout: moveTimeout}
			if err := s.renew(ctx); err != nil {
				return err
			}

			return f(ctx, s)
		})
	})
}

// renew starts another target.
func (s *site) renew(ctx context.Context) (err error) {
	if s.target, err = s.start(ctx, s.next, 0); err != nil {
		return err
	}

	return s.ready(ctx, s.target)
}

// caller calls so many processes.
func (s *site) caller(processes int) *caller { return newCaller(processes, s.guests.all[0]) }

// move moves everything to the target in the way that ask says, calls there when it
// has arrived, and returns the rollout when it has ended. Then the target is the
// source.
func (s *site) move(ctx context.Context, ask admin.StartRequest, there func()) (admin.Rollout, error) {
	ro, err := s.rollOut(ctx, ask, there)
	if err != nil || ro.Phase != admin.Baking {
		return ro, err
	}

	return s.finalize(ctx, &ro)
}

// rollOut is move, but returns as soon as a bake period begins.
func (s *site) rollOut(ctx context.Context, ask admin.StartRequest, there func()) (admin.Rollout, error) {
	ask.To, ask.Stages, ask.Actor = s.target.release, []int{100}, "segue bench"
	s.source, s.target = s.target, s.source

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
	return bothTaken(ctx, s.source, s.target, collect)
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
		from  = s.source
		to    = s.target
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
