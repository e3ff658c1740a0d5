package archive

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/file/fsync"
	"github.com/segue-cluster/segue/internal/testkit/sabotage"
)

// syncBytes is how much of a file is written between two syncs. Dirty pages count against a container's memory, and a large sync would
// delay those of the Raft log.
const syncBytes = 4 << 20

// A partial is a backup that is being written to a directory.
type partial struct {
	ctx  context.Context
	dir  *directory
	name string
	file *os.File

	displaced       []File // the backups that may make room, in that order
	written, synced int64
}

// create begins a file. The caller must close it.
func (d *directory) create(ctx context.Context, id string, displaced []File) (*partial, error) {
	p := &partial{ctx: ctx, dir: d, name: d.self.String() + "." + id + partialSuffix, displaced: displaced}

	f, err := offload(ctx, func() (*os.File, error) {
		if err := os.MkdirAll(d.path(""), 0o700); err != nil {
			return nil, err
		}

		return os.OpenFile(d.path(p.name), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	})
	if err != nil {
		d.trouble()

		return nil, fmt.Errorf("%w; check --backup-dir", err)
	}

	p.file = f

	return p, nil
}

// Write implements [io.Writer].
func (p *partial) Write(b []byte) (int, error) {
	if err := p.makeRoom(int64(len(b))); err != nil {
		return 0, err
	}

	p.written += int64(len(b))

	syncs := p.written-p.synced >= syncBytes
	if syncs {
		p.synced = p.written
	}

	n, err := offload(p.ctx, func() (int, error) {
		sabotage.Write(p.dir.root)

		n, err := p.file.Write(b)
		if err == nil && syncs {
			err = p.file.Sync()
		}

		return n, err
	})
	if err != nil {
		p.dir.trouble()
	}

	return n, err
}

func (p *partial) makeRoom(bytes int64) error {
	for {
		left, _, err := p.dir.measure(p.ctx, p.written)
		if err != nil || left >= bytes {
			return err
		}

		if len(p.displaced) == 0 {
			return fmt.Errorf("%s has no room after %d MiB, since backups leave at least as much free as they take; "+
				"enlarge the volume, or set --backup-dir: %w", p.dir.root, p.written>>20, segue.ErrStorage)
		}

		if err := p.dir.remove(p.ctx, &p.displaced[0], "a newer one needs the space"); err != nil {
			return err
		}

		p.displaced = p.displaced[1:]
	}
}

// publish makes the complete file a backup of the directory.
func (p *partial) publish(f *File) error {
	if !fileName.MatchString(f.name()) {
		return fmt.Errorf("invalid ID %q of a backup: %w", f.ID, segue.ErrBadRequest)
	}

	err := do(p.ctx, func() error {
		if err := p.file.Sync(); err != nil {
			return err
		}

		if err := os.Rename(p.dir.path(p.name), p.dir.path(f.name())); err != nil {
			return err
		}

		return errors.Join(fsync.Dir(p.dir.path("")), fsync.Dir(p.dir.root))
	})
	if err != nil {
		p.dir.trouble()

		return err
	}

	return p.dir.scan(p.ctx, nil)
}

// close deletes the file unless it was published.
func (p *partial) close() {
	if err := do(p.ctx, func() error { return errors.Join(p.file.Close(), p.dir.unlink(p.name)) }); err != nil {
		p.dir.log.WarnContext(p.ctx, "failed to delete an incomplete backup", "file", p.dir.path(p.name), "err", err)
	}
}
