package liveness

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/wire"
)

const (
	countsFile    = "process-counts"
	countsEvery   = 5 * time.Second // interval between writes while the counts change
	countsTimeout = 5 * time.Second // limits the last write at a stop
)

// savedCounts are the processes per shard, as this node last knew them. The counts are not in
// the log, so after a restart of all voters only this file tells the size of a loss. It is
// advisory and not synced: without it, each shard that was in use counts as one process.
type savedCounts struct {
	Cluster    ownership.ClusterID      `msgpack:"c"`
	Generation uint64                   `msgpack:"g"`
	Index      uint64                   `msgpack:"i"` // the counts were taken after the log entry with this index
	Shards     map[segue.ShardID]uint64 `msgpack:"s"`
	// Stopped is the incarnation that wrote the file at its stop, 0 after a crash. Final
	// holds its own counts at that time.
	Stopped segue.Incarnation        `msgpack:"x"`
	Final   map[segue.ShardID]uint64 `msgpack:"f"`

	// UsedSince is when the cluster was first known to hold a process, in Unix nanoseconds by this node's own system
	// clock, or 0. It lets a cluster that was stopped as a whole precede one that formed meanwhile.
	UsedSince int64 `msgpack:"u,omitempty"`
}

func (s *savedCounts) read(dir string) error {
	b, err := os.ReadFile(filepath.Clean(filepath.Join(dir, countsFile)))
	if err == nil {
		err = wire.UnmarshalOpen(b, s, request.Limits())
	}

	if err != nil {
		return fmt.Errorf("read %s: %w", countsFile, err)
	}

	return nil
}

func (s *savedCounts) write(dir string) error {
	path := filepath.Join(dir, countsFile)

	b, err := wire.Marshal(s)
	if err == nil {
		err = os.WriteFile(path+".new", b, 0o600)
	}

	if err == nil {
		err = os.Rename(path+".new", path)
	}

	if err != nil {
		return fmt.Errorf("write %s: %w", countsFile, err)
	}

	return nil
}

// loadCounts makes the saved counts available to the next leader, be it this node or another.
func (s *Subsystem) loadCounts() {
	if !s.local.Store.Durable() {
		return
	}

	var saved savedCounts
	if err := saved.read(s.cfg.DataDir); err != nil {
		if !errors.Is(err, os.ErrNotExist) {
			s.cfg.Logger.Warn("failed to read process counts; losses may be undercounted", "err", err)
		}

		return
	}

	id, generation := s.local.Cluster()
	if saved.Cluster != id {
		return
	}

	s.local.Yielder.Stored = saved.UsedSince

	last := &local.Grant{Index: saved.Index}

	for shard, n := range saved.Shards {
		// Drop zero counts from before a recovery from quorum loss. The shard may have got its first process
		// since, and the recovery may have lost the log entry that says so.
		if n > 0 || saved.Generation == generation {
			last.Shards = append(last.Shards, request.CountBody{Shard: shard, Processes: n})
		}
	}

	s.local.LastGrant.Store(last)

	if live := s.cfg.Counts; saved.Stopped != 0 {
		s.cfg.Counts = func() (counts map[segue.ShardID]uint64) {
			s.local.Machine.View(func(t *ownership.Table) { counts = saved.unreported(t) })
			maps.Copy(counts, live())

			return counts
		}
	}
}

// unreported returns the final counts of the shards that the table still lists under the stopped incarnation.
// Counts reach the leader with lease renewals, and these were taken after the last renewal, so the node's next
// incarnation reports them along with its own.
func (s *savedCounts) unreported(t *ownership.Table) map[segue.ShardID]uint64 {
	counts := map[segue.ShardID]uint64{}

	for id, row := range t.All() {
		if row.OwnerInc == s.Stopped && s.Final[id] > 0 {
			counts[id] = s.Final[id]
		}
	}

	return counts
}

// currentCounts returns the counts of the last lease grant, updated by this node's own.
func (s *Subsystem) currentCounts() savedCounts {
	last := s.local.LastGrant.Load()

	saved := savedCounts{Index: last.Index, Shards: map[segue.ShardID]uint64{}, UsedSince: s.local.Yielder.UsedSince()}
	saved.Cluster, saved.Generation = s.local.Cluster()

	for _, n := range last.Shards {
		saved.Shards[n.Shard] = n.Processes
	}

	for shard, n := range s.cfg.Counts() {
		if n > 0 { // a zero may only mean that the data plane has stopped and dropped its processes
			saved.Shards[shard] = n
		}
	}

	return saved
}

// saveCounts keeps the file up to date until ctx is done. It abandons a write that hangs,
// so that a stalled disk cannot block the stop.
func (s *Subsystem) saveCounts(ctx context.Context) {
	if !s.local.Store.Durable() {
		return
	}

	done := make(chan struct{})

	go func() {
		defer close(done)
		s.writeCounts(ctx)
	}()

	<-ctx.Done()

	select {
	case <-done:
	case <-time.After(countsTimeout):
	}
}

func (s *Subsystem) writeCounts(ctx context.Context) {
	var saved savedCounts

	for running := true; running; {
		running = clock.Pause(ctx, countsEvery)

		if _, hadLease := s.local.Unleased(); !hadLease || s.local.Store.Stalls() || s.local.Store.Lost() {
			continue
		}

		now := s.currentCounts()
		if !running {
			now.Stopped, now.Final = s.local.Inc(), s.cfg.Counts()
		} else if maps.Equal(now.Shards, saved.Shards) && time.Duration(now.UsedSince-saved.UsedSince).Abs() < countsEvery {
			continue
		}

		if err := now.write(s.cfg.DataDir); err != nil {
			s.cfg.Logger.DebugContext(ctx, "failed to save process counts", "err", err) // the node's status already shows disk faults

			continue
		}

		saved = now
	}
}
