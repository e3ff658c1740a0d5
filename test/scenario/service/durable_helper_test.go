//go:build scenarios

package service_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/memstore"
)

const syncTime = time.Millisecond

// A site is a cluster whose machines keep their disks across restarts.
type site struct {
	*seguetest.Cluster

	t        *testing.T
	database *memstore.Disk // nil: each machine stores on its own disk
	volatile bool           // the nodes have no store
	disks    map[string]*memstore.Disk
	configs  map[*seguetest.Node]node.Config
	wrap     func(machine string, s store.Store) store.Store // optional
}

func newSite(t *testing.T, shared bool) *site {
	t.Helper()

	s := &site{Cluster: testcluster.Volatile(seguetest.New(t)), t: t, disks: map[string]*memstore.Disk{}, configs: map[*seguetest.Node]node.Config{}}
	if shared {
		s.database = memstore.New(memstore.Config{Shared: true, SyncTime: syncTime})
	}

	return s
}

func onSite(t *testing.T, shared bool, f func(t *testing.T, s *site)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { f(t, newSite(t, shared)) })
}

func onBothStores(t *testing.T, f func(t *testing.T, s *site)) {
	t.Helper()
	t.Run("embedded", func(t *testing.T) { onSite(t, false, f) })
	t.Run("shared", func(t *testing.T) { onSite(t, true, f) })
}

func (s *site) disk(n *seguetest.Node) *memstore.Disk {
	if s.database != nil {
		return s.database
	}

	return s.disks[s.configs[n].Name]
}

// start starts a node on a new machine, with sync durability unless cfg sets a level.
func (s *site) start(cfg node.Config) *seguetest.Node {
	s.t.Helper()

	cfg.Name = fmt.Sprint("machine", len(s.disks)+1)
	s.disks[cfg.Name] = memstore.New(memstore.Config{SyncTime: syncTime})

	if cfg.Durability == "" && !s.volatile {
		cfg.Durability = node.DurabilitySync
	}

	if s.database == nil {
		cfg.DataDir = s.t.TempDir()
	}

	return s.boot(cfg)
}

func (s *site) boot(cfg node.Config) *seguetest.Node {
	s.t.Helper()

	if s.database != nil {
		cfg.Store = s.database.Open()
	} else if !s.volatile {
		cfg.Store = s.disks[cfg.Name].Open()
	}

	if s.wrap != nil {
		cfg.Store = s.wrap(cfg.Name, cfg.Store)
	}

	n := s.Start(cfg)
	s.configs[n] = cfg

	return n
}

// crash cuts the power of all machines, and of the database.
func (s *site) crash() {
	nodes := s.Nodes()
	s.Kill(nodes...)

	for _, n := range nodes {
		s.disk(n).Crash()
	}
}

// reboot crashes everything, and starts one node again. With a shared store it forms a new cluster.
func (s *site) reboot(n *seguetest.Node) *seguetest.Node {
	s.t.Helper()
	s.crash()

	return s.boot(s.configs[n])
}

func (s *site) wantNoLosses() {
	s.t.Helper()

	if losses, err := s.Admin().Losses(s.t.Context()); err != nil || len(losses) > 0 {
		s.t.Fatalf("losses: %+v, %v", losses, err)
	}
}

// wantLoss waits until the ledger lists a name that contains text.
func (s *site) wantLoss(text string) {
	s.t.Helper()
	s.Eventually(func() error {
		losses, err := s.Admin().Losses(s.t.Context())
		if !strings.Contains(fmt.Sprint(losses), text) {
			return errors.Join(fmt.Errorf("no loss names %q: %+v", text, losses), err)
		}

		return nil
	})
}

func wantError(t *testing.T, n *seguetest.Node, key, message string, want error) {
	t.Helper()

	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()

	if got, err := node.Ask[counter](ctx, n.Node, "c/"+key, message, none{}); !errors.Is(err, want) {
		t.Fatalf("%s of %s = %d, %v; want %v", message, key, got.N, err, want)
	}
}

func addOnce(t *testing.T, n *seguetest.Node, id, key string) (int64, error) {
	t.Helper()

	got, err := node.CallOnce[counter](t.Context(), n.Node, id, "c/"+key, tick{})

	return got.N, err
}

func add(t *testing.T, n *seguetest.Node, key string, want int64) {
	t.Helper()

	if got, err := node.Call[counter](t.Context(), n.Node, "c/"+key, tick{}); err != nil || got.N != want {
		t.Fatalf("add to %s = %d, %v; want %d", key, got.N, err, want)
	}
}

// eachKey calls f for enough keys to cover every shard.
func eachKey(f func(key string)) {
	for i := range 32 {
		f(fmt.Sprint("k", i))
	}
}

// probe returns the body of a failing health probe, or "" if it passes.
func probe(t *testing.T, n *seguetest.Node, path string) string {
	t.Helper()

	req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.Addrs().Ops+path, nil)

	resp, err := n.HTTPClient().Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()

	if resp.StatusCode == http.StatusOK {
		return ""
	}

	body, _ := io.ReadAll(resp.Body)

	return string(body)
}
