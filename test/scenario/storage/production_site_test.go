//go:build scenarios

package storage_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/memstore"
)

const (
	keys = 40 // enough to use every shard

	guideFlags  = "--production --durability async"
	memoryFlags = "--production --durability off" // only mirrors and checkpoints protect the state
)

type counter struct{ N int }

// A setup is a way to run the service.
type setup struct {
	flags    string
	machines string // one letter for each node
	release  string // the release of every build; if empty, each build has its own
	shared   bool   // the nodes have a shared store
	// kinds has the options of each kind. Default: one kind without options.
	kinds map[string][]node.KindOption
	extra []node.Kind // further kinds, which are not counters

	adjust func(*prodSite, *node.Config) // optional; called before each start of a node
}

// A prodSite is a running setup.
type prodSite struct {
	*testcluster.Cluster
	setup

	t        *testing.T
	database *memstore.Disk
	configs  map[*testcluster.Node]node.Config
	written  int // the acknowledged value of every counter
}

// A slowStore lags behind async writes, within their bound.
type slowStore struct{ store.Store }

func (s slowStore) Write(ctx context.Context, batches []store.Batch) error {
	time.Sleep(50 * time.Millisecond)

	return s.Store.Write(ctx, batches)
}

func must(t *testing.T, err error) {
	t.Helper()

	if err != nil {
		t.Fatal(err)
	}
}

func newKind(name string, options ...node.KindOption) node.Kind {
	return node.NewKind(schema.MustDefine[counter](name, 1), append([]node.KindOption{
		node.On("add", func(_ *node.Turn, c *counter, _ struct{}) (counter, error) {
			c.N++

			return *c, nil
		}),
		node.Query("get", func(_ *node.Turn, c *counter, _ struct{}) (counter, error) { return *c, nil }),
	}, options...)...)
}

// open starts a setup, and writes to all its counters.
func open(t *testing.T, u setup) *prodSite {
	t.Helper()

	s := openEmpty(t, u)
	s.Advance(3 * time.Second)
	s.write()
	s.Advance(5 * time.Second)

	return s
}

func openEmpty(t *testing.T, u setup) *prodSite {
	t.Helper()

	s := &prodSite{
		Cluster: testcluster.New(t, testcluster.Config{PollInterval: 100 * time.Millisecond}).Protect(), setup: u, t: t,
		database: memstore.New(memstore.Config{Shared: true}), configs: map[*testcluster.Node]node.Config{},
	}
	if s.kinds == nil {
		s.kinds = map[string][]node.KindOption{"cart": nil}
	}

	s.WaitReady(s.deploy("1.0.0", len(u.machines))...)

	return s
}

// deploy starts the nodes of a release.
func (s *prodSite) deploy(release string, expect int) (nodes []*testcluster.Node) {
	for i, machine := range s.machines {
		cfg, err := node.LoadConfig(strings.Fields(s.flags), []string{
			"SEGUE_COOKIE_FILE=" + s.CookieFile(), "SEGUE_DATA_DIR=" + s.t.TempDir(), "SEGUE_GATEWAY_TOKEN=gateway-token",
			"SEGUE_SHARDS=8", "SEGUE_FENCE_AFTER=8s", "SEGUE_DRAIN_TIMEOUT=20s", "SEGUE_ROLLOUT_STAGE_TIME=3s",
		}, io.Discard)
		must(s.t, err)

		cfg.Release, cfg.Expect = cmp.Or(s.release, release), expect
		cfg.Name, cfg.Machine = fmt.Sprint("node", i, "-", release), string(machine)
		cfg.Logger = nil

		if s.release == "0.0.0-devel" { // only their builds tell such releases apart
			s.Host(cfg.Name).Build = release
		}

		for name, options := range s.kinds {
			cfg.Kinds = append(cfg.Kinds, newKind(name, options...))
		}

		cfg.Kinds = append(cfg.Kinds, s.extra...)
		nodes = append(nodes, s.launch(cfg))
	}

	return nodes
}

func (s *prodSite) launch(cfg node.Config) *testcluster.Node {
	if s.shared {
		cfg.Store = s.database.Open()
	}

	if s.shared && cfg.Durability == node.DurabilityAsync {
		cfg.Store = slowStore{cfg.Store}
	}

	if s.adjust != nil {
		s.adjust(s, &cfg)
	}

	n := s.Launch(cfg)
	s.configs[n] = cfg

	return n
}

func (s *prodSite) restart(nodes ...*testcluster.Node) {
	for _, n := range nodes {
		s.launch(s.configs[n])
	}
}

func (s *prodSite) call(kind string, key int, message string) (counter, error) {
	return node.Ask[counter](s.t.Context(), s.Node(0).Node, kind+"/"+strconv.Itoa(key), message, struct{}{})
}

func (s *prodSite) write() {
	for kind := range s.kinds {
		for key := range keys {
			_, err := s.call(kind, key, "add")
			must(s.t, err)
		}
	}

	s.written++
}

// observe reads all counters of a kind, and classifies what they have lost.
func (s *prodSite) observe(kind string) admin.Exposure {
	least := s.written

	for key := range keys {
		s.Eventually(func() error {
			c, err := s.call(kind, key, "get")
			if err != nil && !errors.Is(err, segue.ErrProcessLost) && !errors.Is(err, segue.ErrNotFound) {
				return err
			}

			least = min(least, c.N)

			return nil
		})
	}

	switch least {
	case s.written:
		return admin.LosesNothing
	case 0:
		return admin.LosesProcesses
	}

	return admin.LosesRecentWrites
}

// awaitShards waits until a release owns all shards.
func (s *prodSite) awaitShards(release string) {
	s.Await(release+" owns all shards", func() bool {
		owned, err := s.Node(0).Admin().Owners(s.t.Context(), admin.OwnerFilter{Release: release, State: admin.ShardOwned})

		return err == nil && len(owned) == 8
	})
}
