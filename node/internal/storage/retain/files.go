package retain

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/file/fsync"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/shard/disposal"
	"github.com/segue-cluster/segue/node/internal/core/image"
)

// A retained file is named SOURCE-INCARNATION.N.retained. Files that differ only in N form one copy.
const extension = ".retained"

// A Source is where a copy was before it was retained.
type Source string

// The sources.
const (
	Memory     Source = "memory"
	Checkpoint Source = "checkpoint"
	Store      Source = "store"
)

// A File is part of a retained copy. It is part of the wire format.
type File struct {
	Path    string          `msgpack:"p"`
	Bytes   int64           `msgpack:"b"`
	Written time.Time       `msgpack:"t"`
	Shards  []segue.ShardID `msgpack:"s"`
	// Positions has an entry for each of the shards, or none if they are not comparable.
	Positions []coverage.Position `msgpack:"w,omitempty"`
}

// copyID is unique in the cluster, as incarnations are.
func (f *File) copyID() string {
	id, _, _ := strings.Cut(filepath.Base(f.Path), ".")

	return id
}

type file struct {
	File

	origin backupfile.Retained // zero if the header is unreadable, so that only an operator can delete the file
}

// belongsTo reports whether the file is from the same cluster and generation as here. Otherwise this cluster's Raft log is
// no evidence about the file.
func (f *file) belongsTo(here *backupfile.Retained) bool {
	return f.origin.Cluster == here.Cluster && f.origin.Generation == here.Generation
}

// listed returns the file as other nodes see it.
func (f *file) listed(here *backupfile.Retained) File {
	listed := f.File

	if f.belongsTo(here) {
		for _, shard := range f.origin.Shards {
			listed.Positions = append(listed.Positions, shard.Position)
		}
	}

	return listed
}

// Open finds the files of earlier incarnations.
func (s *Service) Open() error {
	if s.DataDir == "" {
		return nil
	}

	entries, err := os.ReadDir(s.DataDir)
	if err != nil {
		return fmt.Errorf("list retained copies: %w", err)
	}

	for _, e := range entries {
		if strings.HasSuffix(e.Name(), extension) {
			s.register(filepath.Join(s.DataDir, e.Name()))
		}
	}

	if err := s.recoverPartial(); err != nil {
		s.Log.Error("failed to read a retained copy", "file", s.partialPath(), "err", err)
	}

	return nil
}

func (s *Service) register(path string) {
	f := file{Path: path}
	if err := f.readHeader(); err != nil {
		s.Log.Error("failed to read a retained copy", "file", path, "err", err)
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	s.files = append(s.files, f)
}

func (f *file) readHeader() error {
	info, err := os.Stat(f.Path)
	if err != nil {
		return err
	}

	f.Bytes = info.Size()

	header, err := backupfile.ReadHeader(f.Path)
	if err != nil {
		return err
	}

	f.origin, f.Written = header.Retained, header.Started
	f.Shards = idsOf(f.origin.Shards)

	return nil
}

func (s *Service) list() []file {
	s.mu.Lock()
	defer s.mu.Unlock()

	return slices.Clone(s.files)
}

// remove deletes a file if the proof is valid.
func (s *Service) remove(f *file, proof disposal.Proof) error {
	if !proof.Valid() {
		return nil
	}

	if err := os.Remove(f.Path); err != nil && !errors.Is(err, os.ErrNotExist) { //nolint:forbidigo // the proof is valid
		return err
	}

	s.Log.Info("deleted a retained copy", "file", f.Path)

	s.mu.Lock()
	defer s.mu.Unlock()

	s.files = slices.DeleteFunc(s.files, func(other file) bool { return other.Path == f.Path })

	return nil
}

// A Sink receives the processes of a copy, each with the position of its shard.
type Sink func(segue.Address, image.Image, coverage.Position) error

// Saved is the outcome of [Service.Save].
type Saved struct {
	Path  string         // empty if there was no process
	Proof disposal.Proof // for deleting the source; invalid if a record was damaged
}

// Save retains the processes that fill passes on, and returns once they are on disk.
func (s *Service) Save(from Source, inc segue.Incarnation, shards []backupfile.RetainedShard, fill func(Sink) error) (Saved, error) {
	s.writing <- struct{}{}
	defer func() { <-s.writing }()

	header := backupfile.Header{ID: rand.Text(), Started: time.Now().UTC(), Retained: s.origin()}
	header.Retained.Shards = shards
	header.Retained.Source, header.Retained.Incarnation = string(from), uint64(inc)

	s.Cluster.Table(func(t *ownership.Table) { header.Cluster = t.Cluster })

	var saved Saved

	count, whole, err := s.writePartial(header, fill)
	if err == nil && count > 0 {
		saved.Path, err = s.publish(from, uint64(inc), count)
	}

	if err == nil || !s.exiting.Load() { // after a failure at exit, keep the partial file for the next start to salvage
		s.removePartial(sourceRemains())
	}

	if err != nil {
		return Saved{}, fmt.Errorf("retain state from the %s in %s: %w", from, s.DataDir, err)
	}

	saved.Proof = disposal.Judge(disposal.Evidence{Successor: disposal.Successor{Admitted: whole, Durable: true}})

	return saved, nil
}

func (s *Service) writePartial(header backupfile.Header, fill func(Sink) error) (count int, whole bool, _ error) {
	f, err := os.OpenFile(s.partialPath(), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return 0, false, err
	}
	defer f.Close()

	out, err := backupfile.NewWriter(f, header)
	if err != nil {
		return 0, false, err
	}

	from := image.Provenance{Log: image.LogID(header.Retained.Cluster, header.Retained.Generation)}
	if Source(header.Retained.Source) != Store { // a stored shard is retained by a later incarnation than its holder
		from.Holder = segue.Incarnation(header.Retained.Incarnation)
	}

	whole = true
	err = fill(func(addr segue.Address, saved image.Image, at coverage.Position) error {
		from.Position = at

		p, err := s.Images.ForBackup(addr, saved, from)
		if err != nil {
			s.skip(addr, err)

			whole = false
		}

		if p.Record == nil {
			return nil
		}

		count++

		return out.Add(p)
	})

	return count, whole, errors.Join(err, out.Close(), f.Sync())
}

func (s *Service) skip(addr segue.Address, why error) {
	s.Log.Error("failed to retain a process", "process", addr.String(), "err", why)
}

// publish makes the partial file a part of a copy.
func (s *Service) publish(from Source, inc uint64, processes int) (path string, err error) {
	for n := 1; err == nil; n++ {
		path = filepath.Join(s.DataDir, fmt.Sprintf("%s-%d.%d%s", from, inc, n, extension))
		_, err = os.Lstat(path)
	}

	if !errors.Is(err, os.ErrNotExist) {
		return "", err
	}

	if err := os.Rename(s.partialPath(), path); err != nil {
		return "", err
	}

	s.register(path)
	s.Log.Warn("retained state that the cluster may lack", "file", path, "processes", processes, "next", "segue losses")

	return path, fsync.Dir(s.DataDir)
}
