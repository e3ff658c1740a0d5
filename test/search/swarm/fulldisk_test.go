//go:build scenarios

package swarm_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/store/diskstore"
	"github.com/segue-cluster/segue/store"
)

const (
	volumeBytes  = 1 << 30
	reserveBytes = 128 << 20
)

// A volume gives a simulated disk the free space and the speed that a step sets.
type volume struct {
	store.Store

	filled, syncDelay *atomic.Int64
}

func (v volume) Space() diskstore.Space {
	return diskstore.Space{Available: volumeBytes - v.filled.Load(), Reserve: reserveBytes}
}

func (v volume) MeasureSpace() diskstore.Space { return v.Space() }

func withFullDisk(p plan) plan {
	a := action{name: "full disk", run: (*world).emptyFullDisks, applies: func(s setup) bool { return s.release.storage == embedded && !s.Files }}

	for _, remainder := range []uint64{9, 13, 19} { // it applies to few seeds
		p, _ = withStep(p, remainder, a)
	}

	return p
}

// emptyFullDisks deletes processes while volumes are down to their reserves. The audit then finds the timers
// and messages that had to wait.
func (w *world) emptyFullDisks() {
	var junk []string
	for i := range 2 * w.Shards {
		junk = append(junk, fmt.Sprint("plain/junk", i))
	}

	w.postToAll(junk, savedEntry)

	undisturbed := w.step.fault == nil
	w.step.disturbed = true

	for _, m := range w.withNeighbors(w.victims(w.rand, pick(w.rand, 1, len(w.machines)))) {
		left := reserveBytes / pick[int64](w.rand, 3, 8, 8)
		w.notef("the volume of %v has %d MiB left", m, left>>20)
		m.filled.Store(volumeBytes - left)
	}

	w.mayStrike(1)
	w.sleep(4 * time.Second)
	w.command("delete plain/junk", func(ctx context.Context, c *admin.Client) (admin.Rollout, error) {
		_, err := c.DeleteProcesses(ctx, admin.DeleteRequest{Kind: "plain", Prefix: "junk"})

		return admin.Rollout{}, err
	})

	for _, m := range w.machines {
		m.filled.Store(0)
	}

	w.checkProbes("delete", junk, undisturbed, func(counts map[string]int, _ bool) bool { return len(counts) == 0 })
}
