package checkpoint

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/file/fsync"
)

// attemptPrefix, followed by an incarnation, names an empty file. It proves that the incarnation began a restore
// and has served nothing, so the checkpoint is still current for the shards that it regained.
const attemptPrefix = fileName + ".restoring-"

func (d *Dir) attemptPath(inc segue.Incarnation) string {
	return filepath.Join(d.path, attemptPrefix+strconv.FormatUint(uint64(inc), 10))
}

// BeginRestore reports whether there is a checkpoint to restore. If so, the incarnation must neither serve nor
// receive shards until [Dir.EndRestore] has succeeded.
func (d *Dir) BeginRestore(inc segue.Incarnation) bool {
	d.mu.Lock()
	found := len(d.files) > 0
	d.restoring = found
	d.mu.Unlock()

	if !found {
		return false
	}

	if err := errors.Join(os.WriteFile(d.attemptPath(inc), nil, 0o600), fsync.Dir(d.path)); err != nil {
		d.log.Warn("failed to record the start of a restore; it cannot be repeated after a crash", "err", err)
	}

	return true
}

// EndRestore records that the incarnation may serve from now on.
func (d *Dir) EndRestore(inc segue.Incarnation) error {
	if err := errors.Join(d.forgetAttempt(inc), fsync.Dir(d.path)); err != nil {
		return fmt.Errorf("checkpoint: %w", err)
	}

	return nil
}

// Decoded reports that the node has survived decoding the restored processes. No file becomes used before that.
func (d *Dir) Decoded() {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.restoring = false
	d.prune()
}

func (d *Dir) forgetAttempt(inc segue.Incarnation) error {
	if err := os.Remove(d.attemptPath(inc)); err != nil && !errors.Is(err, os.ErrNotExist) { //nolint:forbidigo // the file is empty
		return err
	}

	return nil
}

// Inherit keeps a saved shard current if its writer was the owner or that owner's former mirror, and all owners since
// ended during a restore. The owners are listed from the present one backwards. Call it before [Dir.Resolve].
func (d *Dir) Inherit(id segue.ShardID, owners []segue.Incarnation, former FormerMirror) {
	d.mu.Lock()
	defer d.mu.Unlock()

	for n, inc := range owners {
		if i := slices.IndexFunc(d.files, func(f *file) bool { return f.inc == inc || f.inc == former(id, inc) }); i >= 0 {
			f := d.files[i]
			f.heirs[id] = owners[0]

			if n == 0 && f.inc != inc {
				f.mirrored[id] = true
			}

			return
		}

		if !slices.Contains(d.attempts, inc) {
			return
		}
	}
}
