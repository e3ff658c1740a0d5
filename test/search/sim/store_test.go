//go:build scenarios || simulation

package sim_test

import (
	"context"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/memstore"
)

// syncTime is how long a write stays in a cache that a power loss drops.
const syncTime = 3 * time.Millisecond

// installStores gives the servers their disks, or one database.
func (w *world) installStores() {
	database := memstore.New(memstore.Config{Shared: true, SyncTime: syncTime})

	for _, s := range w.servers {
		switch w.plan.storage {
		case ownership.StorageLocal:
			s.store = memstore.New(memstore.Config{SyncTime: syncTime})
		case ownership.StorageShared:
			s.store = database
		case ownership.StorageNone:
		}
	}
}

// openStore makes a start of a node durable, if the plan says so.
func (s *server) openStore(r *run, cfg *node.Config) {
	if s.store != nil {
		r.store = s.store.Open()
		cfg.Store, cfg.Durability = r.store, node.DurabilitySync
	}
}

// cutStore ends the access of a killed node. Its own disk drops what was not synced.
func (s *server) cutStore(r *run) {
	if s.w.plan.storage == ownership.StorageLocal {
		s.store.Crash()
	} else if r.store != nil {
		r.store.Close()
	}
}

// blackout cuts the power of all machines and of the database at one moment.
func (w *world) blackout(last time.Duration) {
	for _, s := range w.servers {
		if r := s.current(); r != nil {
			r.Crash()
		}

		s.store.Crash()
	}

	for _, s := range w.servers {
		s.kill()
	}

	for _, s := range w.servers {
		time.Sleep(last / time.Duration(len(w.servers)))
		s.start()
	}
}

// fill makes the store of a server refuse writes for some time.
func (s *server) fill(last time.Duration) {
	s.store.Inject(memstore.Faults{Write: store.ErrFull})
	time.Sleep(last)
	s.store.Inject(memstore.Faults{})
}

// powerCuts returns a plan in which each round ends with a power loss: in a rollout, in its
// bake or in its undo.
func powerCuts(seed uint64, storage ownership.Storage, rounds int) *plan {
	p, r := draw(seed, 0), rand.New(rand.NewPCG(seed, 2))
	p.old = 3
	p.new = 2
	p.voters = 3
	p.shards = 8
	p.storage = storage
	p.durable = true
	p.gentle = false
	p.fence = 8 * time.Second
	p.clients = 6
	p.rest = 40 * time.Millisecond
	p.mirrors = int(seed % 2)

	for i := range rounds {
		at := time.Second + time.Duration(r.Int64N(int64(1200*time.Millisecond)))
		x := round{faults: []fault{
			{kind: slow, last: 6 * time.Second, a: 3},
			{kind: slow, last: 6 * time.Second, a: 0},
			{kind: moved, at: time.Second, last: 6 * time.Second, a: 1, b: i % 2},
		}}

		if i%4 == 2 {
			x.faults, at = append(x.faults, fault{kind: undone, at: 3 * time.Second, a: 1}), at+2*time.Second
		}

		x.faults = append(x.faults, fault{kind: blackout, at: at, last: time.Duration(r.Int64N(int64(3 * time.Second)))})
		p.rounds = append(p.rounds, x)
	}

	return p
}

func (w *world) undo(ctx context.Context, at *server) {
	if run := at.current(); run != nil {
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()

		_, err := run.Admin().UndoRollout(ctx, admin.UndoRequest{})
		if status, _ := run.Admin().Status(ctx); err != nil && status.Rollout != nil { // it has not reached its bake
			_, err = run.Admin().AbortRollout(ctx, status.Rollout.Revision, admin.AbortRequest{Reason: "simulated"})
		}

		w.note(at.name, "an undo was asked for", "err", err)
	}
}

// With sync durability, a power loss during a rollout loses and repeats nothing.
func TestPowerLoss(t *testing.T) {
	simulate(t, powerCuts(2, ownership.StorageLocal, 1)).check(t)
	simulate(t, powerCuts(2, ownership.StorageShared, 1)).check(t)
}
