// Package retain keeps the copies that a node must give up without proof that their state lives on. It writes them
// to the data directory as backups, lists them for operators, and deletes them once [disposal.Judge] permits it.
package retain

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/file/checkpoint"
	"github.com/segue-cluster/segue/internal/shard/disposal"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
	"github.com/segue-cluster/segue/node/internal/core/memlimit"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

const (
	sweepEvery = time.Second
	retryAfter = 30 * time.Second // after a failure of the disk
	// The uptime by which the owners have normally loaded their shards and reported their losses.
	reportWait = time.Minute
)

// Config holds the dependencies of a [Service].
type Config struct {
	Cluster     *cluster.Cluster
	Host        *host.Host
	Images      *image.Codec
	Lifecycle   *lifecycle.State
	Memory      *memlimit.Governor
	Peers       *peer.Client
	Checkpoints *checkpoint.Dir
	DataDir     string // without one, nothing can be retained
	Log         *slog.Logger
	Synced      func(kind string) bool   // whether a store has every acknowledged write of a kind
	Shelved     func() map[string]uint64 // counts the kept states of other major versions, by kind
	// Compare asks how a running process relates to its state in a retained copy.
	Compare func(ctx context.Context, addr segue.Address, saved *image.Provenance) (image.Standing, error)
	// Failing is set when a fatal error ends the node. The node's Raft log then no longer counts as evidence of other copies.
	Failing *atomic.Bool
}

// Service manages the retained copies of one node. Call [Service.Open] first.
type Service struct {
	Config

	opened  time.Time
	writing chan struct{} // a semaphore for the partial file
	exiting atomic.Bool

	unanswered atomic.Pointer[time.Time] // when [Service.Included] last timed out

	mu      sync.Mutex // guards the fields below
	files   []file
	dropped []memoryShard // not written yet
}

// New returns a service that knows no files until [Service.Open].
func New(cfg Config) *Service {
	s := &Service{Config: cfg}
	s.opened, s.writing = time.Now(), make(chan struct{}, 1)

	return s
}

// Run writes and deletes retained copies until ctx is done.
func (s *Service) Run(ctx context.Context) {
	if s.DataDir == "" || s.Lifecycle.Wait(ctx) != nil {
		return
	}

	// Comparing a large file takes long, and must not delay the writing of another.
	var sweeps sync.WaitGroup
	defer sweeps.Wait()

	newer := map[string]*savedProcess{}

	sweeps.Go(func() { s.repeat(ctx, func() error { return s.sweepFiles(ctx, newer) }) })
	s.repeat(ctx, func() error {
		_, err := s.saveMemory(nil)

		return errors.Join(err, s.sweepCheckpoints(ctx))
	})
}

func (s *Service) repeat(ctx context.Context, sweep func() error) {
	for wait := sweepEvery; clock.Pause(ctx, wait); {
		wait = sweepEvery

		if err := sweep(); err != nil {
			s.Log.ErrorContext(ctx, "failed to write or delete a retained copy; retrying", "err", err)

			wait = retryAfter
		}
	}
}

// sweepFiles deletes each file that has a proof for all its shards. The map has the last results of
// [Service.findNewer], by path.
func (s *Service) sweepFiles(ctx context.Context, newer map[string]*savedProcess) (err error) {
	files := s.list()

	var shards []backupfile.RetainedShard
	for i := range files {
		shards = append(shards, files[i].origin.Shards...)
	}

	successors, here := s.Successors(ctx, idsOf(shards)), s.origin()

	for i := range files {
		if f := &files[i]; f.belongsTo(&here) {
			err = errors.Join(err, s.sweepFile(ctx, f, maps.Clone(successors), newer))
		}
	}

	return err
}

// sweepFile deletes a file if there is a proof. It compares the processes only if all other evidence is in favor, and
// only in the shards that have had a loss since.
func (s *Service) sweepFile(ctx context.Context, f *file, next Successors, newer map[string]*savedProcess) error {
	listed := max(f.origin.Index, uint64(s.Cluster.Inc()))
	s.askAgain(ctx, f, next)

	proof, _ := judge(f.origin.Shards, listed, next)

	lost := slices.DeleteFunc(slices.Clone(f.origin.Shards), func(shard backupfile.RetainedShard) bool {
		return !next[shard.Shard].Lacks(disposal.Copy{Since: shard.Since})
	})
	if !proof.Valid() || len(lost) == 0 {
		return s.remove(f, proof)
	}

	p, err := s.findNewer(ctx, f, idsOf(lost), newer[f.Path])
	if err != nil {
		return err
	}

	newer[f.Path] = p

	// A loss that was recorded during the comparison needs an acceptance of its own.
	if p == nil {
		next = s.Successors(ctx, f.Shards)
	} else {
		home := segue.ShardOf(p.addr, s.Cluster.Shards())
		successor := next[home]
		successor.Older = true
		next[home] = successor
	}

	proof, _ = judge(f.origin.Shards, listed, next)

	return s.remove(f, proof)
}

// judge returns a proof for a copy of several shards, or the shards that lack one.
func judge(shards []backupfile.RetainedShard, listed uint64, next Successors) (_ disposal.Proof, needed []backupfile.RetainedShard) {
	for _, shard := range shards {
		held := disposal.Copy{Durable: shard.Durable, Since: shard.Since, Listed: listed}
		successor := next[shard.Shard]
		successor.Older = successor.Older || shard.Ahead

		if !disposal.Judge(disposal.Evidence{Copy: held, Successor: successor}).Valid() {
			needed = append(needed, shard)
		}
	}

	return disposal.Judge(disposal.Evidence{Copy: disposal.Copy{Empty: len(needed) == 0}}), needed
}

func idsOf(shards []backupfile.RetainedShard) (ids []segue.ShardID) {
	for _, shard := range shards {
		ids = append(ids, shard.Shard)
	}

	return ids
}

// origin returns the cluster, generation and Raft index of this node's table.
func (s *Service) origin() (o backupfile.Retained) {
	s.Cluster.Table(func(t *ownership.Table) {
		o = backupfile.Retained{Cluster: t.ID, Generation: t.Generation, Index: t.Index}
	})

	return o
}
