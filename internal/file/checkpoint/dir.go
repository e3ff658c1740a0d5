package checkpoint

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/segue-cluster/segue"
)

// fileName is the name of the latest checkpoint. An earlier one that is still needed has its incarnation as a
// suffix.
const fileName = "checkpoint"

// A Dir is the set of checkpoints in a data directory. There is more than one if a node
// stopped again before it had regained all its shards. A file becomes [Used] when each of
// its shards has had a later owner. Its methods may be called concurrently.
type Dir struct {
	path string
	node segue.NodeID
	log  *slog.Logger

	mu     sync.Mutex // guards the fields below; never held during a sync, because lease renewals need it
	files  []*file    // not used yet, oldest first
	used   []Used
	sealed bool // the node is stopping: no file becomes used any more

	restoring bool                // see BeginRestore
	attempts  []segue.Incarnation // earlier incarnations that ended during a restore
}

type file struct {
	path    string
	inc     segue.Incarnation
	pending map[segue.ShardID]Shard             // saved shards for which no owner after inc is known yet
	heirs   map[segue.ShardID]segue.Incarnation // see Inherit
	current map[segue.ShardID]bool              // see UsedShard
	settled []UsedShard

	mirrored map[segue.ShardID]bool // shards whose heir is another node, of which inc was the mirror
}

// holder returns the owner under which a saved shard is current.
func (f *file) holder(id segue.ShardID) segue.Incarnation { return cmp.Or(f.heirs[id], f.inc) }

// Open reads the checkpoints of a node. An empty path stands for no data directory. A
// damaged file is set aside and its intact shards are used. A file that cannot be opened,
// or that has a later format, is an error: starting without it would discard its state.
//
// Each file may be as large as the node's memory, so only the records of the latest are kept. See [Dir.LoadEarlier].
func Open(path string, node segue.NodeID, log *slog.Logger) (*Dir, error) {
	d := &Dir{path: path, node: node, log: log}
	if path == "" {
		return d, nil
	}

	entries, err := os.ReadDir(path)
	if err != nil {
		return nil, fmt.Errorf("checkpoint: %w", err)
	}

	slices.SortStableFunc(entries, func(a, b os.DirEntry) int { return cmp.Compare(recency(b.Name()), recency(a.Name())) })

	for _, e := range entries {
		if inc := numbered(e.Name(), attemptPrefix); inc != 0 {
			d.attempts = append(d.attempts, inc)
		}

		if isUnfinished(e.Name()) {
			d.loadUnfinished(e.Name())
		}

		if recency(e.Name()) == 0 && !isUsed(e.Name()) {
			continue
		}

		if err := d.load(filepath.Join(path, e.Name())); err != nil {
			return nil, withRemedy(err)
		}
	}

	slices.SortFunc(d.files, func(a, b *file) int { return cmp.Compare(a.inc, b.inc) })
	d.prune()

	return d, nil
}

// withRemedy adds advice to an error from loading a checkpoint. Any error but a later format comes from the file
// system, and says nothing about the content.
func withRemedy(err error) error {
	if errors.Is(err, segue.ErrUnsupported) {
		return fmt.Errorf("%w; start a release that can read the file, or remove it to discard its state", err)
	}

	return fmt.Errorf("%w; keep the file, which may hold the only copy of its state: "+
		"check the owner and mode of the data directory and its files, and its disk, and start again", err)
}

// recency orders the names of the checkpoints that are not used yet. It is 0 for any other name.
func recency(name string) segue.Incarnation {
	if name == fileName {
		return math.MaxUint64
	}

	return numbered(name, fileName+".")
}

// numbered returns the incarnation that follows a prefix in a file's name, or 0.
func numbered(name, prefix string) segue.Incarnation {
	suffix, found := strings.CutPrefix(name, prefix)
	if inc, err := strconv.ParseUint(suffix, 10, 64); found && err == nil {
		return segue.Incarnation(inc)
	}

	return 0
}

func (d *Dir) load(path string) error {
	inc, shards, err := d.read(path)
	if errors.Is(err, ErrDamaged) {
		aside, move := d.unusedName("damaged"), os.Rename
		if len(shards) > 0 {
			move = os.Link // keep the original too: the node may stop again before it regains the intact shards
		}

		moveErr := move(path, aside)
		d.log.Error("checkpoint is damaged", "err", errors.Join(err, moveErr), "shards_read", len(shards), "copy", aside)
	} else if err != nil {
		return err
	}

	if len(shards) == 0 {
		return nil
	}

	f := &file{path: path, inc: inc, pending: make(map[segue.ShardID]Shard, len(shards))}
	f.heirs, f.current = map[segue.ShardID]segue.Incarnation{}, map[segue.ShardID]bool{}
	f.mirrored = map[segue.ShardID]bool{}

	for _, s := range shards {
		f.pending[s.ID] = s
	}

	if isUsed(path) {
		for _, s := range shards {
			f.settle(s.ID)
		}

		return d.retire(f)
	}

	d.files = append(d.files, f)

	return nil
}

// unusedName returns a path under which a file can be set aside without replacing another.
func (d *Dir) unusedName(suffix string) string {
	first := filepath.Join(d.path, fileName+"."+suffix)

	for i, path := 2, first; ; i++ {
		if _, err := os.Lstat(path); err != nil {
			return path
		}

		path = first + "-" + strconv.Itoa(i)
	}
}

// Latest returns the incarnation of the newest checkpoint with pending shards, 0 for none.
func (d *Dir) Latest() segue.Incarnation {
	d.mu.Lock()
	defer d.mu.Unlock()

	for _, f := range slices.Backward(d.files) {
		if len(f.pending) > 0 {
			return f.inc
		}
	}

	return 0
}

// Offer returns the oldest incarnation that owns pending shards, and those shards.
func (d *Dir) Offer() (segue.Incarnation, []segue.ShardID) {
	d.mu.Lock()
	defer d.mu.Unlock()

	owned := map[segue.Incarnation][]segue.ShardID{}

	for _, f := range d.files {
		for id := range f.pending {
			if !f.mirrored[id] {
				owned[f.holder(id)] = append(owned[f.holder(id)], id)
			}
		}
	}

	if len(owned) == 0 {
		return 0, nil
	}

	oldest := slices.Min(slices.Collect(maps.Keys(owned)))
	slices.Sort(owned[oldest])

	return oldest, owned[oldest]
}

// Pending returns the saved shards that [Dir.Resolve] has not yet settled.
func (d *Dir) Pending() map[segue.ShardID]Shard {
	d.mu.Lock()
	defer d.mu.Unlock()

	all := map[segue.ShardID]Shard{}
	for _, f := range d.files {
		maps.Copy(all, f.pending)
	}

	return all
}

// Regroup calls move with the pending shards of each checkpoint. The function may move processes between shards,
// for example those that were quarantined after the checkpoint was written.
func (d *Dir) Regroup(move func(shards map[segue.ShardID]Shard)) {
	d.mu.Lock()
	defer d.mu.Unlock()

	for _, f := range d.files {
		move(f.pending)
	}

	d.prune()
}

// Resolve records that a shard now has the given owner. Each saved copy of the shard that this owner did not write
// stops being pending, and the newest such copy is returned. It deletes nothing.
func (d *Dir) Resolve(id segue.ShardID, owner Owner) (newest Shard, found bool) {
	d.mu.Lock()
	defer d.mu.Unlock()

	for _, f := range d.files {
		switch s, pending := f.pending[id]; {
		case !pending:
		case owner.Inc == f.holder(id) && (owner.Node == d.node || f.mirrored[id]):
			f.current[id] = true
		default:
			f.settle(id)

			newest, found = s, true
		}
	}

	d.prune()

	return newest, found
}

// prune marks the files without pending shards as used. The lock is held.
func (d *Dir) prune() {
	if d.sealed || d.restoring {
		return
	}

	d.files = slices.DeleteFunc(d.files, func(f *file) bool {
		if len(f.pending) > 0 {
			return false
		}

		err := d.retire(f)
		if err != nil {
			d.log.Warn("failed to clean up a checkpoint", "err", err)
		}

		return err == nil || errors.Is(err, os.ErrNotExist)
	})

	if len(d.files) > 0 {
		return
	}

	d.attempts = slices.DeleteFunc(d.attempts, func(inc segue.Incarnation) bool { return d.forgetAttempt(inc) == nil })
}

// Seal keeps all files from now on. It must precede [Dir.Write].
func (d *Dir) Seal() error {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.sealed = true
	latest := filepath.Join(d.path, fileName)

	for _, f := range d.files {
		if f.path != latest {
			continue
		}

		earlier := latest + "." + strconv.FormatUint(uint64(f.inc), 10)
		if err := os.Rename(latest, earlier); err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("checkpoint: %w", err)
		}

		f.path = earlier
	}

	return nil
}

// Write writes or replaces the checkpoint of the running incarnation. Without shards it leaves no file.
func (d *Dir) Write(inc segue.Incarnation, shards iter.Seq2[Shard, error]) error {
	path, empty := filepath.Join(d.path, fileName), true

	err := Write(path, Owner{Node: d.node, Inc: inc}, func(yield func(Shard, error) bool) {
		for s, err := range shards {
			empty = false
			if !yield(s, err) {
				return
			}
		}
	})
	if err == nil && empty {
		return os.Remove(path) //nolint:forbidigo // the file has no shard
	}

	return err
}
