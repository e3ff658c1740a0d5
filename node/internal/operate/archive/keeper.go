package archive

import (
	"context"
	"io"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/operate/backup"
)

const (
	tick = time.Second
	// Besides each change of the members or the backups, a survey is made at these intervals.
	surveyEvery, surveySoon = 30 * time.Second, 3 * time.Second
	// A stopping node waits up to handOverLimit for its backups to be copied, but only handOverIdle while no node reads them.
	handOverLimit, handOverIdle = time.Minute, 10 * time.Second
)

// Policy holds the settings of a node's backups.
type Policy struct {
	Dir     string // "" if the node has none
	Mounted bool   // Dir is not in the data directory, and may be shared
	// Keep is the number of backups of each class. If it is 0, the node takes and copies none, and its files only expire by age.
	Keep   int
	MaxAge time.Duration
	Every  time.Duration // 0 for no schedule
	// Space returns the free and total bytes of a volume, or zeros.
	Space func(path string) (free, total int64)
}

// A SimulatedVolume is a simulated network that also decides how much space its node's disk has.
type SimulatedVolume interface {
	Space(path string) (free, total int64)
}

// Config holds what a [Keeper] needs.
type Config struct {
	Policy

	Cluster   *cluster.Cluster
	Lifecycle *lifecycle.State
	Peers     *peer.Client
	Backups   *backup.Service
	Log       *slog.Logger
}

// A Keeper takes, copies and expires the backups of one node, and gives operators access to those of all nodes.
type Keeper struct {
	Config

	opened    chan struct{} // closed once dir is set
	dir       *directory
	latest    atomic.Pointer[survey]
	partsRead atomic.Uint64
	tasks     tasks
	yielding  atomic.Pointer[context.CancelCauseFunc] // ends the scheduled or early backup that this node is taking
	early     atomic.Pointer[early]                   // the backup that has accompanied this node's latest successful rehearsal
}

// New returns a keeper that answers no request until it runs.
func New(cfg Config) *Keeper {
	return &Keeper{Config: cfg, opened: make(chan struct{})}
}

// Run maintains the node's backups until ctx is done.
func (k *Keeper) Run(ctx context.Context) {
	if k.Lifecycle.Wait(ctx) != nil {
		return
	}

	k.dir = &directory{
		root: k.Dir, self: k.Cluster.ID(), space: k.Space, log: k.Log, scanning: make(chan struct{}, 1), pinned: map[string]time.Time{},
	}
	k.Cluster.Table(func(t *ownership.Table) { k.dir.cluster = segue.NodeID(t.ID).String() })
	k.scan(ctx, k.Cluster.ID())

	var loops sync.WaitGroup
	defer loops.Wait()

	k.tasks.open(ctx)
	defer k.tasks.close()

	close(k.opened)

	if k.Keep > 0 {
		loops.Go(func() { k.schedule(ctx) })
	}

	k.maintain(ctx)
}

// scan lists the directory, and deletes the partial files of former members and of a node that has restarted.
func (k *Keeper) scan(ctx context.Context, restarted segue.NodeID) {
	if k.Dir == "" {
		return
	}

	hosts := k.hosts()

	err := k.dir.scan(ctx, func(node string) bool {
		return node == restarted.String() || !slices.ContainsFunc(hosts, func(m ownership.Member) bool { return m.Node.String() == node })
	})
	if err != nil && ctx.Err() == nil {
		k.Log.WarnContext(ctx, "failed to list the backups", "dir", k.Dir, "err", err)
	}
}

func (k *Keeper) maintain(ctx context.Context) {
	var (
		outcome notes.Note[notes.BackupOutcome]
		hosts   []ownership.Member
		due     time.Time
	)

	for wait := time.Duration(0); clock.Pause(ctx, wait); wait = tick {
		files, _ := k.dir.holdings()

		now := notes.Backups.Current(k.Cluster)
		if k.Keep == 0 && len(files) == 0 && !now.Found {
			continue
		}

		if len(files) > 0 && !k.Mounted {
			k.relieve(ctx)
		}

		if members := k.hosts(); now.Newer(outcome) || !slices.Equal(members, hosts) || !time.Now().Before(due) {
			outcome, hosts = now, members
			due = time.Now().Add(k.reconcile(ctx))
		}
	}
}

// relieve deletes backups while the volume of the data directory is low on space: scheduled ones first, and the oldest first.
func (k *Keeper) relieve(ctx context.Context) {
	files, _ := k.dir.holdings()
	slices.SortFunc(files, newestFirst)

	for _, scheduled := range []bool{true, false} {
		for _, f := range slices.Backward(files) {
			if scheduled != (f.Occasion.Reason == string(admin.Scheduled)) {
				continue
			}

			if _, low, _ := k.dir.measure(ctx, 0); !low {
				return
			}

			k.Log.WarnContext(ctx, "the data directory is low on space; giving up this node's copy of a backup", "backup", f.ID)
			k.remove(ctx, &f, "low on space")
		}
	}
}

func (k *Keeper) remove(ctx context.Context, f *File, why string) {
	if err := k.dir.remove(ctx, f, why); err != nil && ctx.Err() == nil {
		k.Log.WarnContext(ctx, "failed to delete a backup", "backup", f.ID, "err", err)
	}
}

func (k *Keeper) retention(s *survey) *retention {
	r := &retention{keep: k.Keep, maxAge: k.MaxAge, now: k.Lifecycle.Time().Earliest(), rollouts: map[segue.Revision]rollout{}}
	outcome := notes.Backups.Current(k.Cluster).Value
	r.unfinished = []notes.UnfinishedRestore{outcome.Restore, outcome.Interrupted}
	r.widen(s)

	k.Cluster.Table(func(t *ownership.Table) {
		for i := range t.Rollouts {
			ro := &t.Rollouts[i]
			r.rollouts[ro.Revision] = rollout{to: ro.To, failed: ro.Phase.Ended() && ro.Phase != ownership.Completed}
		}
	})

	return r
}

// reconcile deletes this node's expired backups, and fetches those that it should hold. It returns when to do so again.
func (k *Keeper) reconcile(ctx context.Context) (wait time.Duration) {
	k.scan(ctx, segue.NodeID{})

	s := k.survey(ctx)
	kept := k.retention(s).kept(s.files())

	wait = surveyEvery
	if len(s.unreachable) > 0 {
		wait = surveySoon
	}

	for _, self := range s.where(func(h *holder) bool { return h.Node == k.Cluster.ID() }) {
		for _, f := range self.Files { // in a shared directory, a silent node may be using the file
			if !slices.ContainsFunc(kept, func(other File) bool { return other.ID == f.ID }) && (!k.Mounted || len(s.unreachable) == 0) {
				k.remove(ctx, &f, "expired")
			}
		}

		for _, f := range kept {
			_, fetching := s.staying(&f, self.Release)
			if _, room := k.dir.holdings(); !slices.Contains(fetching, self) || room < f.Bytes {
				continue
			}

			if err := k.fetch(ctx, k.sourceOf(s, &f, false)); err != nil && ctx.Err() == nil {
				k.Log.WarnContext(ctx, "failed to copy a backup from another node", "backup", f.ID, "err", err)

				wait = surveySoon
			}
		}
	}

	return wait
}

// fetch copies a backup into this node's directory.
func (k *Keeper) fetch(ctx context.Context, from *source) error {
	return k.read(ctx, from, func(in *bulk.RemoteFile) error {
		out, err := k.dir.create(ctx, "copy", nil)
		if err != nil {
			return err
		}
		defer out.close()

		if err := backupfile.Each(io.TeeReader(in, out), nil); err != nil {
			return err
		}

		return out.publish(&from.File)
	})
}

// HandOver waits, within limits, until each release that stays has a copy of the backups of this draining node. It returns a function
// that deletes those that another node holds, for use once this node has left its cluster.
func (k *Keeper) HandOver(ctx context.Context) (release func(context.Context)) {
	var (
		files []File
		s     *survey
	)

	select {
	case <-k.opened:
		files, _ = k.dir.holdings()
	default:
	}

	began, limit := time.Now(), handOverLimit
	if deadline, ok := ctx.Deadline(); ok { // the node has yet to leave
		limit = min(limit, time.Until(deadline)/2)
	}

	read, lastRead := k.partsRead.Load(), began

	if len(files) > 0 { // of two nodes that stop together, the later one in the log must see that neither stays
		_ = k.Cluster.Until(ctx, func(t *ownership.Table) bool {
			m, member := t.Members[k.Cluster.ID()]

			return m.Draining || !member
		})
	}

	for len(files) > 0 {
		s = k.survey(ctx)
		awaited := slices.DeleteFunc(k.retention(s).kept(s.files()), func(f File) bool {
			return !s.awaited(&f) || !slices.ContainsFunc(files, func(own File) bool { return own.ID == f.ID })
		})

		if now := k.partsRead.Load(); now != read {
			read, lastRead = now, time.Now()
		}

		if len(awaited) == 0 {
			break
		}

		if time.Since(began) >= limit || time.Since(lastRead) >= handOverIdle || !clock.Pause(ctx, tick/4) {
			k.Log.WarnContext(ctx, "stopping before the remaining nodes have copied all backups", "backups", len(awaited))

			break
		}
	}

	return func(ctx context.Context) {
		for _, f := range files {
			if !k.Mounted && slices.ContainsFunc(s.holdersOf(f.ID), func(h *holder) bool { return h.stays() && h.Node != k.Cluster.ID() }) {
				k.remove(ctx, &f, "handed over")
			}
		}
	}
}
