package schematest

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/wire"
)

// suffix is the file extension of fixtures.
const suffix = ".msgpack"

// A fixture is a state that some release wrote.
type fixture struct {
	path, name string
	bytes      []byte
}

// updating reports whether files are to be written, not compared.
func updating() bool { return os.Getenv("UPDATE_GOLDEN") == "1" }

// versionDir returns the directory of one version's fixtures.
func versionDir(dir, kind string, v schema.Version) string {
	return filepath.Join(dir, kind, fmt.Sprintf("v%d", v))
}

// fixtures reads the fixtures of version v. With UPDATE_GOLDEN=1, it first writes the missing ones.
func (s *suite) fixtures(v schema.Version) ([]fixture, error) {
	dir := versionDir(s.dir, s.kind.Name(), v)
	if updating() {
		if err := s.write(dir, v); err != nil {
			return nil, err
		}
	}

	var files []fixture

	for _, p := range list(dir) {
		b, err := os.ReadFile(p)
		if err != nil {
			return nil, fmt.Errorf("a fixture: %w", err)
		}

		files = append(files, fixture{p, strings.TrimSuffix(filepath.Base(p), suffix), b})
	}

	if len(files) == 0 {
		return nil, fmt.Errorf("no fixtures in %s: add a Sample and run the test once with UPDATE_GOLDEN=1", dir)
	}

	return files, s.complete(files, v)
}

// list returns the paths of the fixtures in dir, sorted.
func list(dir string) []string {
	entries, _ := os.ReadDir(dir) // an unreadable directory counts as empty

	var paths []string

	for _, e := range entries {
		if strings.HasSuffix(e.Name(), suffix) {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}

	return paths
}

// complete returns an error if v is the head and a sample has no fixture.
func (s *suite) complete(files []fixture, v schema.Version) error {
	missing := make(map[string]bool)
	for name := range s.samples {
		missing[name] = v == s.head
	}

	for _, f := range files {
		missing[f.name] = false
	}

	for name, is := range missing {
		if is {
			return fmt.Errorf("sample %s has no fixture: run the test with UPDATE_GOLDEN=1 to write missing files", name)
		}
	}

	return nil
}

// write creates the head's missing fixtures from the samples. An older version without any fixtures gets the
// samples that it can represent.
func (s *suite) write(dir string, v schema.Version) error {
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return fmt.Errorf("fixtures: %w", err)
	}

	if v != s.head && len(list(dir)) > 0 {
		return nil
	}

	for name, sample := range s.samples {
		b, err := s.kind.Migrate(nil, sample, s.head, v)
		if err != nil {
			return err
		}

		if s.matchesSample(fixture{name: name, bytes: b}, v) != nil {
			continue
		}

		if err := create(filepath.Join(dir, name+suffix), b); err != nil {
			return err
		}
	}

	return nil
}

// create writes a file unless it exists.
func create(path string, b []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644) //nolint:gosec // world-readable, like any checked-in file
	if errors.Is(err, os.ErrExist) {
		return nil
	}

	if err != nil {
		return fmt.Errorf("a fixture: %w", err)
	}

	_, err = f.Write(b)

	return errors.Join(err, f.Close())
}

// matchesSample checks that a fixture of version v upgrades to the sample with the same name, if there is one.
func (s *suite) matchesSample(f fixture, v schema.Version) error {
	want, ok := s.samples[f.name]
	if !ok {
		return nil
	}

	got, err := s.kind.Migrate(nil, f.bytes, v, s.head)
	if err != nil {
		return err
	}

	if !wire.MayHaveZones(f.bytes) { // the fixture may be from Segue 0.1.0, which wrote all times in UTC
		got, want = wire.StripZones(got), wire.StripZones(want)
	}

	if v != s.head { // a sample need not list the empty maps that a step adds
		got, want = s.withEmptyMaps(got), s.withEmptyMaps(want)
	}

	if !bytes.Equal(got, want) {
		return fmt.Errorf("the fixture differs from the sample with the same name: %s", difference(want, got))
	}

	return nil
}

// withEmptyMaps replaces the nil maps in a state of the head.
func (s *suite) withEmptyMaps(b []byte) []byte {
	if filled, ok := s.withoutNilMaps(b, s.head); ok && s.hasMaps {
		return filled
	}

	return b
}
