//go:build scenarios

package service_test

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store/memstore"
)

// A world is the cluster of one cell.
type world struct {
	*testing.T
	*seguetest.Cluster

	place   place
	service service
	wallets []wallet
	entered bool   // the wallets are in the place
	backup  []byte // the latest

	dir      string // of the data directories; empty if the nodes have none
	disks    map[string]*memstore.Disk
	running  []*machine // oldest first
	launched int
}

// A machine is one run of a node.
type machine struct {
	*seguetest.Node

	name, release string
	blocks        [shards]atomic.Int32 // that it has taken
}

func newWorld(t *testing.T, p place, restarts bool) *world {
	t.Helper()

	w := &world{T: t, place: p, disks: map[string]*memstore.Disk{}}
	if restarts || p.durable {
		w.dir = t.TempDir() // removed after the nodes have stopped
	}

	w.Cluster = testcluster.Volatile(seguetest.New(t))

	return w
}

func (w *world) check(err error) {
	w.Helper()

	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) newest() *machine { return w.running[len(w.running)-1] }

func (w *world) launchOn(name, release string) *machine {
	m := &machine{name: name, release: release}
	cfg := node.Config{Name: name, Release: release, Kinds: w.service.kinds(release), Shards: shards}
	cfg.Logger = slog.New(slog.DiscardHandler) // the failures that the test causes would fill it

	cfg.Trace.Came = func(shard segue.ShardID, kind handoff.FrameKind) {
		if kind == handoff.FrameTake && shard < shards {
			m.blocks[shard].Add(1)
		}
	}

	if w.dir != "" {
		cfg.DataDir, cfg.Checkpoint = filepath.Join(w.dir, name), !w.place.durable
	}

	if w.place.durable {
		cfg.Durability, cfg.Store = node.DurabilitySync, w.disk(name).Open()
	}

	cfg.PackIdle = true

	if w.place.form == passive {
		cfg.PassivateAfter = time.Second
	}

	m.Node = w.Launch(cfg)
	w.running = append(w.running, m)

	return m
}

func (w *world) disk(name string) *memstore.Disk {
	if w.place.shared {
		name = ""
	}

	if w.disks[name] == nil {
		w.disks[name] = memstore.New(memstore.Config{Shared: w.place.shared, SyncTime: time.Millisecond})
	}

	return w.disks[name]
}

// launch returns when a new node has joined. It may stay unready.
func (w *world) launch(release string) *machine {
	w.launched++
	m := w.launchOn(fmt.Sprint("node", w.launched), release)

	w.Eventually(func() error {
		s, err := m.Admin().Status(w.Context())
		if err == nil && s.Shards.Total == 0 {
			err = fmt.Errorf("%s has not joined", m.name)
		}

		return err
	})

	return m
}

func (w *world) start(release string) *machine {
	m := w.launch(release)
	w.WaitReady(m.Node)

	return m
}

func (w *world) forget(m *machine) {
	w.running = slices.DeleteFunc(w.running, func(other *machine) bool { return other == m })
}

func (w *world) stop(m *machine) {
	w.check(w.Stop(m.Node))
	w.forget(m)
}

func (w *world) kill(m *machine) {
	w.Kill(m.Node)
	w.forget(m)
}

// keepOnly stops all other nodes, so that no other release can convert or serve anything.
func (w *world) keepOnly(m *machine) {
	for _, other := range slices.Clone(w.running) {
		if other != m {
			w.stop(other)
		}
	}
}

// crashAll kills all nodes and starts them again.
func (w *world) crashAll() {
	crashed := slices.Clone(w.running)
	for _, m := range crashed {
		w.kill(m)
	}

	for _, m := range crashed {
		w.launchOn(m.name, m.release)
	}

	w.WaitReady(w.Nodes()...)
}

// enter puts the wallets into the place, and requires that they are there.
func (w *world) enter() {
	owner := w.newest()
	w.entered = true

	switch w.place.form {
	case inMemory, stored:
	case packed:
		next := w.start(owner.release)
		w.keepOnly(next)

		for _, x := range w.wallets {
			if next.blocks[x.shard].Load() == 0 {
				w.Fatalf("no block of %s has arrived", x)
			}
		}
	case idle:
		for _, x := range w.wallets { // decodes those that arrived in a block
			_, err := node.Ask[total](w.Context(), owner.Node.Node, x.address, "total", nil)
			w.check(err)
		}

		w.Eventually(func() error { return w.wantMetric(owner, fmt.Sprint("segue_idle_packings_total ", len(w.wallets))) })
	case passive:
		w.Eventually(func() error { return w.wantMetric(owner, fmt.Sprint("segue_passive_processes ", len(w.wallets))) })
	case parked:
		w.keepOnly(w.launch(alien))
		w.awaitParked(len(w.wallets))
	case inBackup:
		w.backUp()
	}
}

// handTo makes a new node of a release the only one, and the owner of the wallets.
func (w *world) handTo(release string) {
	switch {
	case w.entered && w.place.form == parked:
		w.attract(release)
	case w.entered && w.place.form == inBackup:
		w.restoreInto(release)
	default:
		n := w.start(release)
		w.Rollout(release)
		w.keepOnly(n)
	}

	w.entered = false
}

// attract starts a node to which the parked wallets return.
func (w *world) attract(release string) {
	n := w.launch(release)
	w.awaitParked(0)
	w.keepOnly(n)
}

func (w *world) awaitParked(want int) {
	w.Eventually(func() error {
		s, err := w.newest().Admin().Status(w.Context())
		if err == nil && s.Unread != want {
			err = fmt.Errorf("%d processes are parked, want %d", s.Unread, want)
		}

		return err
	})
}

func (w *world) wantMetric(m *machine, line string) error {
	client := m.HTTPClient()
	defer client.CloseIdleConnections()

	req, err := http.NewRequestWithContext(w.Context(), http.MethodGet, "http://"+m.Addrs().Ops+"/metrics", nil)
	w.check(err)

	res, err := client.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()

	text, err := io.ReadAll(res.Body)
	if err == nil && !strings.Contains(string(text), "\n"+line+"\n") {
		err = fmt.Errorf("%s does not report %q", m.name, line)
	}

	return err
}

func (w *world) backUp() {
	var file bytes.Buffer

	_, err := w.Admin().Backup(w.Context(), &file, nil)
	w.check(err)

	w.backup = file.Bytes()
}

func (w *world) restore(o admin.RestoreOptions) (admin.Restore, error) {
	return w.Admin().Restore(w.Context(), bytes.NewReader(w.backup), int64(len(w.backup)), o, nil)
}

// replaceCluster ends the cluster, and starts an empty one.
func (w *world) replaceCluster(release string) {
	w.keepOnly(nil)
	clear(w.disks)

	w.Cluster = testcluster.Volatile(seguetest.New(w.T))
	w.start(release)
}

func (w *world) restoreInto(release string) {
	w.replaceCluster(release)

	_, err := w.restore(admin.RestoreOptions{})
	w.check(err)
}
