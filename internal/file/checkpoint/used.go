package checkpoint

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/shard/disposal"
)

// usedSuffix marks a checkpoint that is never restored again, because all its shards have had a later owner.
const usedSuffix = "used"

// Used describes a checkpoint that is never restored, because all its shards have had a later owner or because it is
// unfinished. The file stays until [Dir.Delete] gets proof that it is not needed.
type Used struct {
	Path   string
	Inc    segue.Incarnation
	Shards []UsedShard // the shards that have processes
	// Damaged is set if the file may have further shards, and has not been set aside yet.
	Damaged bool
}

// A UsedShard is a shard of a [Used] checkpoint.
type UsedShard struct {
	// Process is the address of one of the shard's processes. Unlike the ID of a quarantine, it always leads to the home shard.
	Process string
	// Current is set if the shard still had no later owner when the running incarnation joined.
	Current bool
	// Index and Position come from the shard's coverage.
	Index    uint64
	Position coverage.Position
}

func isUsed(path string) bool { return strings.HasPrefix(filepath.Base(path), fileName+"."+usedSuffix) }

// settle moves a shard from the file's pending shards to its settled ones.
func (f *file) settle(id segue.ShardID) {
	f.settled = appendUsed(f.settled, f.pending[id], f.current[id])
	delete(f.pending, id)
}

// appendUsed adds a shard to a list, unless it has no process.
func appendUsed(list []UsedShard, s Shard, current bool) []UsedShard {
	if len(s.Processes) == 0 {
		return list
	}

	c := s.Stated()
	current = current && !c.Mirror // the owner may have served on, and lost a process that the copy has

	return append(list, UsedShard{Process: s.Processes[0].Address, Current: current, Index: c.Index, Position: c.HomePosition()})
}

// retire marks a file without pending shards as used. The lock is held.
func (d *Dir) retire(f *file) error {
	path := f.path
	if !isUsed(path) {
		path = d.unusedName(usedSuffix)
	}

	if err := os.Rename(f.path, path); err != nil {
		return err
	}

	d.used = append(d.used, Used{Path: path, Inc: f.inc, Shards: f.settled})

	return nil
}

// Used lists the checkpoints that await their deletion.
func (d *Dir) Used() []Used {
	d.mu.Lock()
	defer d.mu.Unlock()

	return slices.Clone(d.used)
}

// Visit is [Each] for a used checkpoint.
func (d *Dir) Visit(u Used, visit func(Shard)) error {
	_, err := Each(u.Path, d.node, visit)

	return u.damage(err)
}

// Delete deletes a used checkpoint. Without a valid proof, it sets the file aside as damaged.
func (d *Dir) Delete(u Used, proof disposal.Proof) (err error) {
	d.mu.Lock()
	defer d.mu.Unlock()

	aside := d.unusedName("damaged")

	for _, path := range u.files() {
		if proof.Valid() && !u.Damaged {
			err = os.Remove(path) //nolint:forbidigo // the proof is valid
		} else {
			err = os.Rename(path, aside+strings.TrimPrefix(path, u.Path))
		}

		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("checkpoint: %w", err)
		}
	}

	d.used = slices.DeleteFunc(d.used, func(other Used) bool { return other.Path == u.Path })

	return nil
}
