//go:build scenarios

package retain_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

const (
	books      = 20
	pages      = 300 // of book 0, which therefore needs chunks
	fenceAfter = 6 * time.Second
)

type (
	book struct {
		Pages section.Map[int, string] `msgpack:"pages"`
	}
	count struct {
		N int `msgpack:"n"`
	}
	read struct{}
)

func bookKind(mirrors int, options ...node.KindOption) node.Kind {
	return node.NewKind(schema.MustDefine[book]("book", 1), append(options, node.Mirrors(mirrors),
		node.Query("read", func(_ *node.Turn, b *book, _ read) (count, error) { return count{b.Pages.Len()}, nil }),
		node.On("write", func(_ *node.Turn, b *book, m count) (count, error) {
			for range m.N {
				b.Pages.Set(b.Pages.Len(), strings.Repeat("x", 4096))
			}

			return count{b.Pages.Len()}, nil
		}))...)
}

// A site is a cluster whose nodes keep their data directories.
type site struct {
	*testcluster.Cluster

	t     *testing.T
	cfg   node.Config
	dirs  []string
	nodes []*testcluster.Node
}

// inSite runs a test on a cluster in which each book has its initial pages.
func inSite(t *testing.T, name string, cfg node.Config, test func(s *site)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			cfg.Shards, cfg.FenceAfter = 6, fenceAfter
			if cfg.Kinds == nil {
				cfg.Kinds = []node.Kind{bookKind(0)}
			}

			s := &site{Cluster: testcluster.New(t, testcluster.Config{}), t: t, cfg: cfg, nodes: make([]*testcluster.Node, cfg.Expect)}
			for i := range s.nodes {
				s.dirs = append(s.dirs, t.TempDir())
				s.boot(i)
			}

			s.WaitReady(s.nodes...)

			for i := range books {
				_, err := s.write(i, initial(i))
				s.must(err)
			}

			time.Sleep(5 * time.Second)
			test(s)
		})
	})
}

func initial(i int) int {
	if i == 0 {
		return pages
	}

	return i
}

func (s *site) must(err error) {
	s.t.Helper()

	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) boot(i int) *testcluster.Node {
	cfg := s.cfg
	cfg.Name, cfg.DataDir = fmt.Sprint("n", i), s.dirs[i]
	cfg.Join = []string{}

	for other := range s.nodes {
		if other != i {
			cfg.Join = append(cfg.Join, s.Addr(fmt.Sprint("n", other)))
		}
	}

	s.nodes[i] = s.Launch(cfg)

	return s.nodes[i]
}

func (s *site) write(i, n int) (int, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()

	got, err := node.Call[count](ctx, s.nodes[0].Node, fmt.Sprint("book/", i), count{n})

	return got.N, err
}

func (s *site) wantIntact() {
	s.t.Helper()

	for i := range books {
		if got, err := s.write(i, 0); got != initial(i) || err != nil {
			s.t.Fatalf("book %d has %d pages, %v, want %d", i, got, err, initial(i))
		}
	}
}

func (s *site) files(i int, pattern string) []string {
	list, _ := filepath.Glob(filepath.Join(s.Dir(s.dirs[i]), pattern))

	return list
}

func (s *site) wantClean() {
	s.t.Helper()
	time.Sleep(10 * time.Second)

	for i := range s.dirs {
		if left := append(s.files(i, "*retained*"), s.files(i, "checkpoint*")...); len(left) > 0 {
			s.t.Errorf("files are left: %q", left)
		}
	}
}

func (s *site) accept() {
	s.t.Helper()

	losses, err := s.nodes[0].Admin().Losses(s.t.Context())
	if len(losses) == 0 {
		s.t.Fatalf("Losses() = none, %v, want some", err)
	}

	_, err = s.nodes[0].Admin().AcceptLosses(s.t.Context(), admin.AcceptRequest{All: true, Seen: losses[0].Index})
	s.must(err)
}

func (s *site) restore(path string, only admin.RestoreScope) {
	s.t.Helper()

	b, err := os.ReadFile(path)
	s.must(err)

	options := admin.RestoreOptions{Select: &admin.RestoreSelection{Only: only}}

	r, err := s.nodes[0].Admin().Restore(s.t.Context(), bytes.NewReader(b), int64(len(b)), options, nil)
	if err != nil || r.Partial.Recreated.Count == 0 {
		s.t.Fatalf("Restore() = %+v, %v, want recreated processes", r.Partial, err)
	}
}

// fetch downloads the only copy, once it has outlasted every sweep.
func (s *site) fetch(source string) (id, path string) {
	s.t.Helper()
	time.Sleep(70 * time.Second)

	all, err := s.nodes[0].Admin().Copies(s.t.Context())
	if len(all.Copies) != 1 || !strings.HasPrefix(all.Copies[0].ID, source) {
		s.t.Fatalf("Copies() = %+v, %v, want one from the %s", all, err, source)
	}

	id, path = all.Copies[0].ID, filepath.Join(s.t.TempDir(), "copy")
	_, err = s.nodes[0].Admin().FetchCopy(s.t.Context(), id, path)
	s.must(err)

	return id, path
}

// fence partitions nodes until the cluster has given them up.
func (s *site) fence(victims ...*testcluster.Node) {
	s.t.Helper()
	s.Partition(victims...)
	time.Sleep(4 * fenceAfter)
	s.Heal()

	for _, n := range victims {
		if err := s.WaitExit(n); !errors.Is(err, segue.ErrFenced) || !strings.Contains(err.Error(), ".retained") {
			s.t.Fatalf("Run() = %v, want %v and the name of a file", err, segue.ErrFenced)
		}
	}
}

// abandon forces the stopped node 2 to leave.
func (s *site) abandon() {
	time.Sleep(4 * fenceAfter)

	_, err := s.nodes[0].Admin().ForceLeave(s.t.Context(), s.nodes[2].Name().String())
	s.must(err)
	time.Sleep(5 * time.Second)
}

func TestLastCopyIsRetained(t *testing.T) {
	t.Parallel()

	for source, c := range map[string]struct {
		cfg  node.Config
		lose func(*site)
	}{
		"memory": {node.Config{Expect: 3}, func(s *site) { s.fence(s.nodes[2]) }},
		"checkpoint": {node.Config{Expect: 3, Checkpoint: true}, func(s *site) {
			s.MustStop(s.nodes...)
			s.boot(0)
			s.boot(1)
			s.abandon()
		}},
		"store": {node.Config{Expect: 3, Durability: node.DurabilitySync}, func(s *site) {
			s.Kill(s.nodes[2])
			s.abandon()
		}},
	} {
		inSite(t, source+" until its loss is accepted", c.cfg, func(s *site) {
			c.lose(s)
			s.boot(2)

			_, path := s.fetch(source)
			s.restore(path, admin.RestoreLost)
			s.wantIntact()
			s.accept()
			s.wantClean()
			s.wantIntact()
		})

		inSite(t, source+" whose loss was accepted unseen", c.cfg, func(s *site) {
			c.lose(s)
			s.accept()
			s.boot(2)

			id, path := s.fetch(source)
			s.restore(path, admin.RestoreMissing)
			s.wantIntact()

			for _, want := range []error{nil, segue.ErrRefused} {
				if _, err := s.nodes[0].Admin().DiscardCopy(s.t.Context(), id); !errors.Is(err, want) {
					s.t.Errorf("DiscardCopy() = %v, want %v", err, want)
				}
			}

			s.wantClean()
		})
	}
}

func TestFencedNodeLeavesABackup(t *testing.T) {
	t.Parallel()

	inSite(t, "owner", node.Config{Expect: 3}, func(s *site) {
		s.fence(s.nodes[2])
		s.restore(s.files(2, "*.retained")[0], admin.RestoreLost)
		s.wantIntact()
	})

	// Node 2 has the last copy of the shards that it shares with node 1, as their owner or their mirror.
	mirrored := node.Config{Expect: 3, Kinds: []node.Kind{bookKind(1)}}

	inSite(t, "mirror", mirrored, func(s *site) {
		s.wantIntact() // the mirrors get deltas
		s.Kill(s.nodes[0], s.nodes[1])
		s.Partition(s.nodes[2])
		s.boot(0)
		s.boot(1)
		s.fence(s.nodes[2])
		s.abandon()

		b, err := os.ReadFile(s.files(2, "*.retained")[0])
		s.must(err)

		saved, err := admin.VerifyBackup(bytes.NewReader(b), nil)
		s.must(err)
		s.restore(s.files(2, "*.retained")[0], admin.RestoreLost)

		var back uint64

		for i := range books {
			if got, _ := s.write(i, 0); got == initial(i) {
				back++
			}
		}

		if back != saved.Processes || back == 0 {
			s.t.Errorf("%d books are back, want the %d that were saved", back, saved.Processes)
		}
	})

	inSite(t, "not needed", mirrored, func(s *site) {
		s.fence(s.nodes[2])
		s.WaitReady(s.boot(2))
		s.wantClean()
		s.wantIntact()
	})
}

func TestKilledRestore(t *testing.T) {
	t.Parallel()

	cfg := node.Config{Expect: 1, Checkpoint: true}

	inSite(t, "runs again", cfg, func(s *site) {
		s.MustStop(s.nodes[0])

		for range 3 {
			n := s.boot(0)
			s.awaitRegained(n)
			s.Kill(n)
		}

		s.boot(0)
		s.wantIntact()
		s.wantClean()
	})

	inSite(t, "during the first turns", cfg, func(s *site) {
		s.MustStop(s.nodes[0])

		quick := s.cfg.Kinds
		s.cfg.Kinds = []node.Kind{bookKind(0, node.OnActivate(func(context.Context, string, *book) (func(node.Reason), error) {
			time.Sleep(4 * time.Second)

			return func(node.Reason) {}, nil
		}))}

		s.awaitRegained(s.boot(0))
		time.Sleep(3 * time.Second)
		s.Kill(s.nodes[0])
		s.cfg.Kinds = quick
		s.boot(0)

		_, path := s.fetch("checkpoint")
		s.restore(path, admin.RestoreLost)
		s.wantIntact()
	})

	inSite(t, "does not hide a later write", cfg, func(s *site) {
		s.MustStop(s.nodes[0])
		s.awaitRegained(s.boot(0))

		_, err := s.write(1, 1)
		s.must(err)
		s.Kill(s.nodes[0])
		s.boot(0)

		if got, err := s.write(1, 0); !errors.Is(err, segue.ErrProcessLost) {
			s.t.Fatalf("book 1 has %d pages, %v, want %v", got, err, segue.ErrProcessLost)
		}

		_, path := s.fetch("checkpoint")
		s.restore(path, admin.RestoreLost)
		s.wantIntact()
	})
}

// awaitRegained returns as soon as the log has given a shard back to a restarting node.
func (s *site) awaitRegained(n *testcluster.Node) {
	s.t.Helper()

	const limit = 30 * time.Second

	before := len(s.files(0, "checkpoint.restoring-*"))

	for began := time.Now(); time.Since(began) < limit; time.Sleep(time.Millisecond) {
		if len(s.files(0, "checkpoint.restoring-*")) == before {
			continue
		}

		if status, _ := n.Admin().Status(s.t.Context()); status.Shards.Owned > 0 {
			return
		}
	}

	s.t.Fatal("the node regained no shard during a restore")
}

func TestStoredShardStaysUntilItCanBeRetained(t *testing.T) {
	t.Parallel()

	inSite(t, "unwritable", node.Config{Expect: 3, Durability: node.DurabilitySync}, func(s *site) {
		s.Kill(s.nodes[2])
		s.abandon()

		obstacle := filepath.Join(s.Dir(s.dirs[2]), "retained.partial")
		s.must(os.MkdirAll(filepath.Join(obstacle, "x"), 0o700))
		s.boot(2)
		time.Sleep(70 * time.Second)
		s.must(os.RemoveAll(obstacle))

		_, path := s.fetch("store")
		s.restore(path, admin.RestoreLost)
		s.wantIntact()
	})
}

func TestCrashWithoutLossRetainsNothing(t *testing.T) {
	t.Parallel()

	inSite(t, "mirrored store", node.Config{Expect: 3, Durability: node.DurabilitySync, Kinds: []node.Kind{bookKind(1)}}, func(s *site) {
		s.Kill(s.nodes[2])
		time.Sleep(2 * fenceAfter)
		s.boot(2)
		time.Sleep(70 * time.Second)
		s.wantClean()
		s.wantIntact()
	})
}
