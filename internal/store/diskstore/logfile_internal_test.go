package diskstore

import (
	"archive/zip"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft-wal/types"

	"github.com/segue-cluster/segue/store"
)

// powerLoss returns the files after one more write, without anything that followed its sync.
func (s *subject) powerLoss() files {
	s.t.Helper()

	var synced [2][]byte

	for i, f := range s.log.files {
		f.WritableFile = observedFile{f.WritableFile, func() { synced[i], _ = os.ReadFile(logPaths(s.path)[i]) }}
	}

	s.steps(1)

	return s.crash().with(fmt.Sprint(".log", s.log.active), synced[s.log.active])
}

type observedFile struct {
	types.WritableFile

	onSync func()
}

func (f observedFile) Sync() error {
	f.onSync()

	return f.WritableFile.Sync()
}

// Whatever part of either file is lost, Open refuses the store or recovers every write. After a
// power loss, losing only the last entry is the same as a torn write.
func TestShortenedLogIsRefused(t *testing.T) {
	for _, writes := range []int{2, 3, 6, 9} {
		s, dir := newSubject(t), t.TempDir()
		s.steps(writes)

		former := maps.Clone(s.want)
		cut, killed := s.powerLoss(), s.crash()
		cut.expect(t, "power loss", s.want)

		check := func(what string, f files, wants ...map[string]string) {
			recovered, err := f.open(t, dir, Options{})
			if errors.Is(err, store.ErrDamaged) {
				return
			}

			must(t, err)

			got := contents(t, recovered)
			must(t, recovered.Close())

			if !slices.ContainsFunc(wants, func(want map[string]string) bool { return maps.Equal(got, want) }) {
				t.Fatalf("%d writes, %s: recovered %v, want %v or %v", writes, what, got, store.ErrDamaged, wants)
			}
		}

		for i, suffix := range []string{".log0", ".log1"} {
			end := int(s.log.files[i].end)

			for at := 0; at < end; at += 150 {
				zeroed := func(f files) files { return f.with(suffix, append(f[suffix][:at:at], make([]byte, end)...)) }

				check(fmt.Sprint(suffix, " truncated at ", at), killed.with(suffix, killed[suffix][:at]), s.want)
				check(fmt.Sprint(suffix, " zeroed from ", at), zeroed(killed), s.want)
				check(fmt.Sprint(suffix, " zeroed after a power loss from ", at), zeroed(cut), s.want, former)
			}
		}
	}
}

func TestIncompleteStoreIsRefused(t *testing.T) {
	s, other := newSubject(t), newSubject(t)
	s.steps(3)
	other.steps(3)

	image := s.crash()

	for want, f := range map[string]files{
		"recovered.log0 is missing":   image.with(".log0", nil),
		"recovered.log1 is missing":   image.with(".log1", nil),
		"recovered.log1 is truncated": image.with(".log1", []byte{}),
		"belongs to another store":    image.with(".log0", other.crash()[".log0"]),
		"the file is missing":         image.with("", nil),
	} {
		if _, err := f.records(t, Options{}); !errors.Is(err, store.ErrDamaged) || !strings.Contains(err.Error(), want) {
			t.Errorf("Open = %v, want %v with %q", err, store.ErrDamaged, want)
		}
	}
}

func TestLoggedWriteSyncsOnce(t *testing.T) {
	s, syncs := newSubject(t), 0
	s.steps(1)

	for _, f := range s.log.files {
		f.WritableFile = observedFile{f.WritableFile, func() { syncs++ }}
	}

	s.steps(20)
	if syncs != 20 {
		t.Errorf("20 writes synced the log %d times, want 20", syncs)
	}
}

// The golden files were left by a kill after 16 steps, when the log had no headers yet.
func TestLogWithoutHeadersOpens(t *testing.T) {
	s, image := newSubject(t), files{}
	s.steps(16)

	archive, err := zip.OpenReader("testdata/format2.zip")
	must(t, err)

	defer archive.Close()

	for _, suffix := range []string{"", ".log0", ".log1"} {
		image[suffix], err = fs.ReadFile(archive, "store"+suffix)
		must(t, err)
	}

	image.expect(t, "first recovery", s.want)

	next, err := image.open(t, t.TempDir(), Options{})
	must(t, errors.Join(err, s.Close()))
	must(t, next.Bind(t.Context(), s.bound))

	defer next.Close()

	s.Store = next

	for i := range 3 {
		s.crash().expect(t, fmt.Sprint("write ", i), s.want)
		s.steps(1)
	}
}
