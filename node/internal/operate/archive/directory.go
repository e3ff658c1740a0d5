package archive

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/file/backupfile"
)

const (
	// A caller whose context has ended waits another ioGrace for a file operation.
	ioGrace = time.Second
	// After a failed write, a node reports no room for troubleLasts, so that another one takes its place.
	troubleLasts = time.Minute
	// A backup that an operator has read does not expire for pinLasts. A restore reads it again after its own backup.
	pinLasts = 11 * time.Minute
)

// A backup is named ID_PROCESSES_UNREAD.segue, and NODE.ID.partial until it is complete. Other files are left alone.
var fileName = regexp.MustCompile(`^([0-9a-z-]+)_(\d+)_(\d+)\.segue$`)

const partialSuffix = ".partial"

func (f *File) name() string { return fmt.Sprintf("%s_%d_%d.segue", f.ID, f.Processes, f.Unread) }

func describe(h *backupfile.Header) File {
	return File{
		ID: h.ID, Occasion: h.Occasion, Releases: h.Releases, Started: h.Started, Incomplete: h.Lossy(), Partial: !h.Scope.All(),
	}
}

// A directory holds the backups of one cluster on this node. Other nodes may share it.
type directory struct {
	root    string
	cluster string // ID; the name of the subdirectory
	self    segue.NodeID
	space   func(path string) (free, total int64)
	log     *slog.Logger

	scanning chan struct{} // a semaphore, so that no scan overwrites the result of a later one

	mu          sync.Mutex // guards the fields below
	files       []File
	free, total int64
	troubled    time.Time // when an operation last failed
	pinned      map[string]time.Time
}

func (d *directory) path(name string) string { return filepath.Join(d.root, d.cluster, name) }

// offload runs a file operation. It returns soon after ctx ends, even if the operation blocks.
func offload[T any](ctx context.Context, operation func() (T, error)) (none T, _ error) {
	var (
		result T
		done   = make(chan error, 1)
	)

	go func() {
		var err error

		result, err = operation()
		done <- err
	}()

	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
	}

	select {
	case err := <-done:
		return result, err
	case <-time.After(ioGrace):
		return none, fmt.Errorf("the directory of backups does not respond: %w", context.Cause(ctx))
	}
}

// do is [offload] for an operation without a result.
func do(ctx context.Context, operation func() error) error {
	_, err := offload(ctx, func() (struct{}, error) { return struct{}{}, operation() })

	return err
}

// holdings returns the files and the room at the last scan.
func (d *directory) holdings() (files []File, free int64) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if time.Since(d.troubled) >= troubleLasts {
		free = room(bytesOf(d.files), d.free, d.total)
	}

	return slices.Clone(d.files), free
}

func bytesOf(files []File) (sum int64) {
	for i := range files {
		sum += files[i].Bytes
	}

	return sum
}

// measure returns how many bytes may be added beside a partial file, and whether the volume is low on space.
func (d *directory) measure(ctx context.Context, partial int64) (left int64, low bool, _ error) {
	space, err := offload(ctx, func() ([2]int64, error) {
		free, total := d.space(d.root)
		if total == 0 { // the root is created with the first backup
			free, total = d.space(filepath.Dir(d.root))
		}

		return [2]int64{free, total}, nil
	})
	if err != nil {
		return 0, false, err
	}

	d.mu.Lock()
	defer d.mu.Unlock()

	d.free, d.total = space[0], space[1]

	return room(bytesOf(d.files)+partial, d.free, d.total), d.total > 0 && d.free < floor(d.total), nil
}

func (d *directory) trouble() {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.troubled = time.Now()
}

// scan lists the files again. It deletes the partial ones of the nodes for which abandoned, if not nil, returns true.
func (d *directory) scan(ctx context.Context, abandoned func(node string) bool) error {
	select {
	case d.scanning <- struct{}{}:
		defer func() { <-d.scanning }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}

	known, _ := d.holdings()

	files, err := offload(ctx, func() ([]File, error) { return d.list(known, abandoned) })
	if err != nil {
		d.trouble()
	}

	d.mu.Lock()
	d.files = files
	d.mu.Unlock()

	_, _, unmeasured := d.measure(ctx, 0)

	return errors.Join(err, unmeasured)
}

func (d *directory) list(known []File, abandoned func(node string) bool) (files []File, _ error) {
	entries, err := os.ReadDir(d.path(""))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}

	for _, e := range entries {
		node, _, _ := strings.Cut(e.Name(), ".")

		if i := slices.IndexFunc(known, func(f File) bool { return f.name() == e.Name() }); i >= 0 {
			files = append(files, known[i])
		} else if f, ok := d.inspect(e); ok {
			files = append(files, f)
		} else if strings.HasSuffix(e.Name(), partialSuffix) && abandoned != nil && abandoned(node) {
			_ = d.unlink(e.Name()) // the next scan tries again
		}
	}

	return files, nil
}

// inspect describes a file, if it is a backup of this cluster. It deletes one whose header is damaged, which could never expire.
func (d *directory) inspect(e os.DirEntry) (File, bool) {
	parts := fileName.FindStringSubmatch(e.Name())
	if parts == nil {
		return File{}, false
	}

	header, err := backupfile.ReadHeader(d.path(e.Name()))
	if errors.Is(err, backupfile.ErrDamaged) {
		d.log.Error("deleting a damaged backup", "file", d.path(e.Name()), "err", errors.Join(err, d.unlink(e.Name())))
	}

	info, missing := e.Info()
	if err != nil || missing != nil || header.ID != parts[1] || header.ClusterID != d.cluster {
		return File{}, false
	}

	f := describe(&header)
	f.Bytes = info.Size()
	f.Processes, _ = strconv.ParseUint(parts[2], 10, 64) // if a number is out of range, the names differ
	f.Unread, _ = strconv.ParseUint(parts[3], 10, 64)

	return f, f.name() == e.Name()
}

func (d *directory) unlink(name string) error {
	//nolint:forbidigo // a backup is a spare copy of past state, and only its retention protects it
	if err := os.Remove(d.path(name)); !errors.Is(err, os.ErrNotExist) {
		return err
	}

	return nil
}

// remove deletes a backup from this directory.
func (d *directory) remove(ctx context.Context, f *File, why string) error {
	if err := do(ctx, func() error { return d.unlink(f.name()) }); err != nil {
		return fmt.Errorf("failed to delete backup %s: %w", f.ID, err)
	}

	d.log.InfoContext(ctx, "deleted a backup", "backup", f.ID, "reason", why)

	return d.scan(ctx, nil)
}

// find returns a listed backup.
func (d *directory) find(id string) (File, error) {
	files, _ := d.holdings()
	if i := slices.IndexFunc(files, func(f File) bool { return f.ID == id }); i >= 0 {
		return files[i], nil
	}

	return File{}, fmt.Errorf("backup %s was deleted meanwhile: %w", id, segue.ErrRetry)
}

func (d *directory) pin(id string) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.pinned[id] = time.Now()
}

func (d *directory) pins() []string {
	d.mu.Lock()
	defer d.mu.Unlock()

	maps.DeleteFunc(d.pinned, func(_ string, since time.Time) bool { return time.Since(since) >= pinLasts })

	return slices.Sorted(maps.Keys(d.pinned))
}

// discardIfDamaged reads a backup, and deletes it if it is damaged. The node then fetches an intact copy, if there is one.
func (d *directory) discardIfDamaged(ctx context.Context, f *File) error {
	err := do(ctx, func() error {
		in, err := os.Open(d.path(f.name()))
		if err != nil {
			return err
		}
		defer in.Close()

		return backupfile.Each(in, nil)
	})
	if errors.Is(err, backupfile.ErrDamaged) {
		d.log.ErrorContext(ctx, "deleting a damaged backup", "file", d.path(f.name()), "err", err)

		return d.remove(ctx, f, "damaged")
	}

	return err
}
