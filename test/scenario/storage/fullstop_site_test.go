//go:build scenarios

package storage_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store/memstore"
)

const (
	shards   = 6
	journals = 18
)

// stores are the flags for each way in which a production cluster keeps its state across a stop.
var stores = map[string]string{"checkpoint": "", "async": "--durability async", "sync": "--durability sync"}

type (
	journal struct {
		Pages section.Map[int, string]
	}
	addPages struct {
		Count, Bytes int
		Takes        time.Duration
	}
	countPages struct{}
)

func journalKind() node.Kind {
	return node.NewKind(schema.MustDefine[journal]("journal", 1),
		node.On("add", func(_ *node.Turn, j *journal, m addPages) (int, error) {
			time.Sleep(m.Takes)

			for range m.Count {
				j.Pages.Set(j.Pages.Len(), strings.Repeat("x", m.Bytes))
			}

			return j.Pages.Len(), nil
		}),
		node.Query("count", func(_ *node.Turn, j *journal, _ countPages) (int, error) { return j.Pages.Len(), nil }))
}

// A machine has a disk, and the node that last ran on it.
type machine struct {
	*testcluster.Node

	name, dir string
	locks     *memnet.Locks
	store     *memstore.Disk // nil unless it replaces the store in dir
	kinds     []node.Kind    // in addition to the usual ones
}

// A site is a cluster of three machines, with the page counts that it has acknowledged.
type site struct {
	*testcluster.Cluster

	t        *testing.T
	flags    string
	machines []*machine // the first machine is the initial leader
	pages    map[string]int
}

// simulate runs a test on a site whose journals each have one page.
func simulate(t *testing.T, flags string, test func(s *site), prepare ...func(*machine)) {
	t.Helper()

	synctest.Test(t, func(t *testing.T) {
		s := &site{t: t, flags: flags, pages: map[string]int{}}
		s.Cluster = testcluster.New(t, testcluster.Config{Latency: time.Millisecond, PollInterval: 100 * time.Millisecond}).Protect()

		for _, name := range []string{"a", "b", "c"} {
			m := &machine{name: name}
			m.replaceDisk(t.TempDir())
			s.machines = append(s.machines, m)

			for _, f := range prepare {
				f(m)
			}
		}

		s.startWith("--expect 3", s.machines...)
		s.awaitMirrors()

		leader := slices.Index(s.machines, s.named(s.status().Leader))
		s.machines[0], s.machines[leader] = s.machines[leader], s.machines[0]

		s.writeAll()
		test(s)
	})
}

// onEachStore runs a test once for each entry of stores.
func onEachStore(t *testing.T, test func(s *site)) {
	t.Helper()

	for name, flags := range stores {
		t.Run(name, func(t *testing.T) { simulate(t, flags, test) })
	}
}

func (s *site) check(err error) {
	s.t.Helper()

	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) start(group ...*machine) { s.startWith("", group...) }

func (s *site) startWith(flags string, group ...*machine) {
	for _, m := range group {
		args := strings.Fields(fmt.Sprintf("--production --durability off --drain-timeout 5m --shards %d %s %s", shards, s.flags, flags))

		env := []string{"SEGUE_COOKIE_FILE=" + s.CookieFile(), "SEGUE_DATA_DIR=" + m.dir, "SEGUE_GATEWAY_TOKEN=token"}

		cfg, err := node.LoadConfig(args, env, io.Discard)
		s.check(err)

		cfg.Name, cfg.Machine = m.name, m.name
		cfg.Release = "1.0.0"
		cfg.Logger, cfg.Kinds = nil, slices.Concat(metronomeKinds(), m.kinds, []node.Kind{journalKind()})
		cfg.Network = testcluster.WithLocks{Locks: m.locks}

		if m.store != nil {
			cfg.Store = m.store.Open()
		}

		for _, seed := range s.machines {
			cfg.Join = append(cfg.Join, s.Addr(seed.name))
		}

		m.Node = s.Launch(cfg)
	}
}

func nodesOf(group []*machine) (nodes []*testcluster.Node) {
	for _, m := range group {
		nodes = append(nodes, m.Node)
	}

	return nodes
}

// signalAll sends SIGTERM to all nodes, a given time apart.
func (s *site) signalAll(apart time.Duration) {
	for _, m := range s.machines {
		m.Terminate()
		s.Advance(apart)
	}
}

// copyDisk returns a copy of a running machine's data directory.
func (s *site) copyDisk(m *machine) string {
	synctest.Wait()

	dir := s.t.TempDir()
	s.check(os.CopyFS(dir, os.DirFS(s.Dir(m.dir))))

	return dir
}

func (m *machine) replaceDisk(dir string) { m.dir, m.locks = dir, new(memnet.Locks) }

func (s *site) named(name string) *machine {
	return s.machines[slices.IndexFunc(s.machines, func(m *machine) bool { return m.Name().String() == name })]
}

// entry returns a running node.
func (s *site) entry() *machine {
	return s.machines[slices.IndexFunc(s.machines, func(m *machine) bool { return !m.Returned() && !m.Crashed() })]
}

func (s *site) status() admin.Status {
	ctx, cancel := context.WithTimeout(s.t.Context(), 5*time.Second)
	defer cancel()

	status, _ := s.entry().Admin().Status(ctx) // the zero status is not healthy

	return status
}

func (s *site) awaitMirrors() {
	s.t.Helper()
	s.Await("every shard has a mirror, and every node a vote", func() bool {
		status := s.status()

		return status.Shards.Mirrored == shards && status.Shards.Moving == 0 && status.VotersHealthy == 3
	})
}

func addressOf(i int) segue.Address { return segue.Address{Kind: "journal", Key: fmt.Sprint(i)} }

func (s *site) write(i int, m addPages) {
	s.t.Helper()

	ctx, cancel := context.WithTimeout(s.t.Context(), 20*time.Second)
	defer cancel()

	count, err := node.Call[int](ctx, s.entry().Node.Node, addressOf(i).String(), m)
	s.check(err)

	s.pages[addressOf(i).String()] = count
}

func (s *site) writeAll() {
	s.t.Helper()

	for i := range journals {
		s.write(i, addPages{Count: 1})
	}

	s.Advance(2 * time.Second)
}

// holders returns the owner and the mirror of a journal.
func (s *site) holders(i int) (owner, mirror *machine) {
	rows, err := s.entry().Admin().Owners(s.t.Context(), admin.OwnerFilter{Shards: []segue.ShardID{segue.ShardOf(addressOf(i), shards)}})
	s.check(err)

	return s.named(rows[0].Owner), s.named(rows[0].Mirror)
}

// delayStop keeps one of a machine's journals busy with a turn, which delays the end of the machine's checkpoint.
func (s *site) delayStop(m *machine, d time.Duration) {
	for i := range journals {
		if owner, _ := s.holders(i); owner == m {
			ctx, cancel := context.WithTimeout(s.t.Context(), d+time.Second)
			n := m.Node.Node

			go func() {
				defer cancel()

				node.Call[int](ctx, n, addressOf(i).String(), addPages{Takes: d})
			}()

			s.Advance(10 * time.Millisecond)

			return
		}
	}

	s.t.Fatalf("%s owns no journal", m.name)
}

func (s *site) read(address string) (int, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), 40*time.Second)
	defer cancel()

	return node.Call[int](ctx, s.entry().Node.Node, address, countPages{})
}

// wantPages requires that every acknowledged page is served without an operator.
func (s *site) wantPages() {
	s.t.Helper()
	s.WaitReady(s.entry().Node)

	for address, want := range s.pages {
		if got, err := s.read(address); got != want || err != nil {
			s.t.Errorf("%s has %d pages, %v; want %d", address, got, err, want)
		}
	}
}

// wantIntact is wantPages, and also requires that no loss is recorded and no copy retained.
func (s *site) wantIntact() {
	s.t.Helper()
	s.wantPages()
	s.awaitMirrors()
	s.Advance(5 * time.Second)

	if losses, err := s.entry().Admin().Losses(s.t.Context()); len(losses) > 0 || err != nil {
		s.t.Errorf("Losses() = %+v, %v; want none", losses, err)
	}

	if all, err := s.entry().Admin().Copies(s.t.Context()); len(all.Copies) > 0 || err != nil {
		s.t.Errorf("Copies() = %+v, %v; want none", all, err)
	}
}
