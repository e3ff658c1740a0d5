//go:build scenarios

package retain_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store/memstore"
)

// addPage adds a page to every book.
func (s *site) addPage() {
	s.t.Helper()

	for i := range books {
		_, err := s.write(i, 1)
		s.must(err)
	}

	time.Sleep(3 * time.Second)
}

// other returns the books that do not have this many pages beyond their initial ones. It writes nothing.
func (s *site) other(added int) (list []int) {
	s.t.Helper()

	for i := range books {
		got, err := node.Call[count](s.t.Context(), s.nodes[0].Node, fmt.Sprint("book/", i), read{})
		s.must(err)

		if got.N != initial(i)+added {
			list = append(list, i)
		}
	}

	return list
}

// fetchAll returns the listed copies and their contents.
func (s *site) fetchAll() (copies []admin.Copy, files [][]byte) {
	s.t.Helper()

	all, err := s.nodes[0].Admin().Copies(s.t.Context())
	s.must(err)

	for _, c := range all.Copies {
		path := filepath.Join(s.t.TempDir(), "copy")
		_, err := s.nodes[0].Admin().FetchCopy(s.t.Context(), c.ID, path)
		s.must(err)

		b, err := os.ReadFile(path)
		s.must(err)

		files = append(files, b)
	}

	return all.Copies, files
}

// restoreLost returns the conflicts.
func (s *site) restoreLost(files ...[]byte) (conflicts []string) {
	s.t.Helper()

	for _, b := range files {
		options := admin.RestoreOptions{Select: &admin.RestoreSelection{Only: admin.RestoreLost}}
		r, err := s.nodes[0].Admin().Restore(s.t.Context(), bytes.NewReader(b), int64(len(b)), options, nil)
		s.must(err)

		conflicts = append(conflicts, r.Partial.Conflicts.Processes...)
	}

	return conflicts
}

func (s *site) wantNewest(added int) {
	s.t.Helper()

	if older := s.other(added); len(older) > 0 {
		s.t.Fatalf("the books %v do not have their %d added pages", older, added)
	}
}

func TestCopiesAreRestoredInAnyOrder(t *testing.T) {
	t.Parallel()

	for name, arrange := range map[string]func([][]byte){"newest first": func([][]byte) {}, "oldest first": slices.Reverse[[][]byte]} {
		inSite(t, name, node.Config{Expect: 3}, func(s *site) {
			var (
				copies []admin.Copy
				files  [][]byte
				added  int
			)

			// Node 2 is fenced until it has lost one of its shards twice.
			for ; !slices.ContainsFunc(copies, func(c admin.Copy) bool { return len(c.Newest) < len(c.Shards) }); added++ {
				if added > 4 {
					s.t.Fatalf("Copies() = %+v, want one that another supersedes in some shard", copies)
				}

				s.restoreLost(files...)
				s.addPage()
				s.fence(s.nodes[2])
				s.WaitReady(s.boot(2))
				time.Sleep(time.Minute) // it gets shards again

				copies, files = s.fetchAll()
			}

			if len(copies[0].Newest) != len(copies[0].Shards) {
				s.t.Errorf("Copies() = %+v, want the newest first", copies)
			}

			arrange(files)

			if conflicts := s.restoreLost(files...); len(conflicts) > 0 {
				s.t.Errorf("conflicts: %q", conflicts)
			}

			s.wantNewest(added)
			s.accept()
			s.wantClean()
		})
	}
}

// rewindEmbedded has node 2 resume from a store that lacks a page of each book, while its newer mirrors on node 1 are away.
func (s *site) rewindEmbedded() {
	s.t.Helper()

	old := map[string][]byte{}

	for _, path := range s.files(2, "store.db*") {
		b, err := os.ReadFile(path)
		s.must(err)

		old[filepath.Base(path)] = b
	}

	s.addPage()
	s.Kill(s.nodes...)

	for _, path := range s.files(2, "store.db*") {
		s.must(os.Remove(path))
	}

	for name, b := range old {
		s.must(os.WriteFile(filepath.Join(s.Dir(s.dirs[2]), name), b, 0o600))
	}

	s.boot(0)
	s.boot(2)
	time.Sleep(4 * fenceAfter)

	_, err := s.nodes[0].Admin().ForceLeave(s.t.Context(), s.nodes[1].Name().String())
	s.must(err)
	time.Sleep(10 * time.Second)
	s.boot(1)
}

func TestNewerCopyBeatsARewoundStore(t *testing.T) {
	t.Parallel()

	inRewound := func(name string, test func(s *site, older []int, files [][]byte)) {
		after := func(s *site) {
			time.Sleep(70 * time.Second)

			older := s.other(1)
			if len(older) < 2 {
				s.t.Fatalf("the books %v are older, want several", older)
			}

			_, files := s.fetchAll()
			test(s, older, files)
		}

		mirrored := node.Config{Expect: 3, Durability: node.DurabilitySync, Kinds: []node.Kind{bookKind(1)}}

		inSite(t, "embedded, "+name, mirrored, func(s *site) {
			s.rewindEmbedded()
			after(s)
		})

		database := memstore.New(memstore.Config{Shared: true})
		full := &fullStore{Store: database.Open()}

		inSite(t, "shared, "+name, node.Config{Expect: 1, Durability: node.DurabilitySync, Store: full}, func(s *site) {
			rewind := database.Backup()

			s.addPage()
			full.on.Store(true)
			rewind()
			time.Sleep(2 * time.Second)

			if s.Stop(s.nodes[0]) == nil {
				s.t.Fatal("the node has retained nothing")
			}

			s.cfg.Store = database.Open()
			s.boot(0)
			after(s)
		})
	}

	inRewound("restored", func(s *site, _ []int, files [][]byte) {
		if conflicts := s.restoreLost(slices.Concat(files, files)...); len(conflicts) > 0 {
			s.t.Errorf("conflicts: %q", conflicts)
		}

		s.wantNewest(1)
		s.accept()
		s.wantClean()
	})

	inRewound("accepted first", func(s *site, _ []int, _ [][]byte) {
		s.accept()
		time.Sleep(70 * time.Second)

		_, files := s.fetchAll()
		s.restoreLost(files...)
		s.wantNewest(1)
		s.wantClean()
	})

	inRewound("written since", func(s *site, older []int, files [][]byte) {
		written, err := s.write(older[0], 5)
		s.must(err)

		if got, want := s.restoreLost(files...), []string{fmt.Sprint("book/", older[0])}; !slices.Equal(got, want) {
			s.t.Errorf("conflicts: %q, want %q", got, want)
		}

		if got, err := s.write(older[0], 0); got != written || !slices.Equal(s.other(1), older[:1]) {
			s.t.Errorf("the written book has %d pages, %v, want %d; the books %v differ from the copy", got, err, written, s.other(1))
		}

		s.accept()
		time.Sleep(70 * time.Second)

		copies, _ := s.fetchAll()
		if len(copies) != 1 {
			s.t.Fatalf("Copies() = %+v, want the one with the conflict", copies)
		}

		_, err = s.nodes[0].Admin().DiscardCopy(s.t.Context(), copies[0].ID)
		s.must(err)
		s.wantClean()
	})
}
