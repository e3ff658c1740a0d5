//go:build scenarios

package swarm_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/memstore"
)

const (
	syncTime     = 3 * time.Millisecond // a power loss drops the writes of this span
	fenceAfter   = 10 * time.Second
	drainTimeout = 20 * time.Second
	restartDelay = time.Second
	mirrorDelay  = 3 * time.Second // a shard gets its mirror a second or two after its first write
)

// A machine is a virtual one, with an address, a disk, and a supervisor that restarts its node. Several may share a [site].
type machine struct {
	name    string
	site    site
	release release
	expect  int
	dir     string
	disk    *memstore.Disk
	offline atomic.Bool   // the machine cannot reach the database
	filled  atomic.Int64  // the bytes in use on the machine's volume
	memory  atomic.Uint64 // the percentage of memory in use; 0 for no limit
	skew    atomic.Int64  // how far its wall clock is ahead, in nanoseconds

	syncDelay atomic.Int64 // added to each sync, in nanoseconds
	stalls    atomic.Int32 // the disk does not respond while this is positive

	locks        memnet.Locks
	offlineSince time.Time
	misconfigure func(*node.Config) // nil without a mistake

	run      *run // nil while no node runs
	exit     error
	enabled  bool      // the supervisor starts the node
	bootAt   time.Time // but not before this
	isolated bool
	upsets   int // counts exits, kills and partitions
}

func (m *machine) String() string { return m.name }

// A run is one start of a node.
type run struct {
	*seguetest.Node

	name     string
	release  release
	store    store.Store // nil if the node has none or opens its own
	stopping bool
	killed   atomic.Bool
	exited   atomic.Bool
	crashing atomic.Bool // application code has crashed it; the supervisor does the kill
	doubted  sync.Map    // the accounts that doubtHealth follows up

	computing atomic.Int64                   // its turns in [world.compute]
	launched  atomic.Pointer[seguetest.Node] // Node, for its handlers

	activations activationLog
}

// A connection is a machine's way to the database.
type connection struct {
	store.Store

	offline *atomic.Bool
}

var errOffline = fmt.Errorf("%w: connection refused", store.ErrUnavailable)

func (c connection) Bind(ctx context.Context, to store.Cluster) error {
	if c.offline.Load() {
		return errOffline
	}

	return c.Store.Bind(ctx, to)
}

func (c connection) Write(ctx context.Context, batches []store.Batch) error {
	if c.offline.Load() {
		return errOffline
	}

	err := c.Store.Write(ctx, batches)
	if c.offline.Load() {
		return errOffline // the acknowledgement is lost
	}

	return err
}

func (c connection) Cluster(ctx context.Context) (store.Cluster, error) {
	if c.offline.Load() {
		return store.Cluster{}, errOffline
	}

	return c.Store.Cluster(ctx)
}

func (c connection) Get(ctx context.Context, shard segue.ShardID, key []byte) ([]byte, error) {
	if c.offline.Load() {
		return nil, errOffline
	}

	return c.Store.Get(ctx, shard, key)
}

func (c connection) Scan(ctx context.Context, shard segue.ShardID, q store.Query) (store.Page, error) {
	if c.offline.Load() {
		return store.Page{}, errOffline
	}

	return c.Store.Scan(ctx, shard, q)
}

func newDatabase() *memstore.Disk {
	return memstore.New(memstore.Config{Shared: true, SyncTime: syncTime})
}

// provision adds machines, whose nodes start with the next tick.
func (w *world) provision(count int, r release) []*machine {
	return w.provisionBeside(slices.DeleteFunc(slices.Clone(w.machines), func(m *machine) bool { return m.release != r }), count, r)
}

// provisionBeside adds machines that, together with their peers, span as many failure domains as the layout requires.
func (w *world) provisionBeside(peers []*machine, count int, r release) []*machine {
	var added []*machine

	for range count {
		w.provisioned++
		m := &machine{name: fmt.Sprint("m", w.provisioned), release: r, enabled: true}
		w.replaceDisk(m)
		w.locate(m, slices.Concat(peers, added))
		added, w.machines = append(added, m), append(w.machines, m)
	}

	w.notef("add %v with %v: schema %d, store %s", added, r, r.version, r.storage)
	w.noteSites(added)

	return added
}

func (w *world) replaceDisk(m *machine) {
	m.dir, m.disk = w.t.TempDir(), memstore.New(memstore.Config{SyncTime: syncTime})
}

// discard removes a machine with its disk.
func (w *world) discard(m *machine) {
	w.machines = without(w.machines, m)
	m.enabled = false
}

func without(list []*machine, some ...*machine) []*machine {
	return slices.DeleteFunc(slices.Clone(list), func(m *machine) bool { return slices.Contains(some, m) })
}

func (w *world) config(m *machine, r *run) node.Config {
	cfg := node.Config{
		Name: m.name, Release: m.release.given(), Kinds: w.withAnswers(r, w.withJamKind(w.kinds(r))), DataDir: m.dir, Shards: w.Shards,
		Expect: m.expect, Join: []string{}, FenceAfter: fenceAfter, FenceEarly: true, DrainTimeout: drainTimeout,
		Logger: slog.New(slog.NewTextHandler(runLog{w.journal, r}, nil)).With("machine", m.name),
	}

	cfg.Kinds = w.withMatchKind(r, cfg.Kinds)
	cfg.Kinds = w.withReminderKind(r, w.withVisitKind(cfg.Kinds))
	cfg.Kinds, cfg.WallClock = w.withAlarmKind(r, cfg.Kinds), m.wallClock
	cfg.Kinds = w.withApplication(r, cfg.Kinds)
	cfg.SuccessorWait = w.SuccessorWait
	cfg.Trace.Came = w.blocks.observer(w.features, m.release)

	for _, peer := range without(w.machines, m) {
		cfg.Join = append(cfg.Join, w.cluster.Addr(peer.name))
	}

	if m.expect == 1 {
		cfg.Join = []string{}
	}

	if m.release.storage != noStore && w.Passivate {
		cfg.PassivateAfter = time.Second
	}

	switch {
	case m.release.storage == shared:
		cfg.Store = connection{w.database.Open(), &m.offline}
	case m.release.storage == embedded && !w.Files:
		cfg.Store = volume{m.disk.Open(), &m.filled, &m.syncDelay}
	}

	w.setProtection(m, &cfg)
	w.governMemory(m, &cfg)
	w.governProcessors(m, r)
	w.setFailover(m, &cfg)
	w.automate(r, &cfg)
	w.keepBackups(m, r, &cfg)

	if w.adjust != nil {
		w.adjust(m, r, &cfg)
	}

	w.setLayout(m, &cfg)

	if m.misconfigure != nil {
		m.misconfigure(&cfg)
	}

	return cfg
}

func (w *world) boot(m *machine) {
	r := &run{name: m.name, release: m.release}
	cfg := w.config(m, r)
	r.store = cfg.Store

	r.Node, m.exit = w.cluster.TryLaunch(cfg)
	r.launched.Store(r.Node)
	if m.exit != nil {
		w.notef("%s refuses to start: %v", m, m.exit)
		m.bootAt = time.Now().Add(restartDelay)

		return
	}

	w.notef("%s starts", m)
	m.run = r
	w.delayLog(m, r)
	w.publish()
}

// supervise notices exits and starts the nodes that should run.
func (w *world) supervise() {
	if len(w.machines) > 1 {
		w.lastCompany = time.Now()
	}

	for _, m := range shuffled(w.jitter, w.machines) {
		if m.run != nil && m.release.storage == noStore {
			w.lastVolatile = time.Now()
		}

		switch {
		case m.run == nil:
			if m.enabled && !time.Now().Before(m.bootAt) {
				w.boot(m)
			}
		case !slices.Contains(w.cluster.Nodes(), m.run.Node):
			w.exited(m)
		case m.run.crashing.Load():
			w.step.crashes++
			w.kill(restartDelay, m)
		}
	}
}

func (w *world) exited(m *machine) {
	m.exit = w.cluster.Stop(m.run.Node)
	w.notef("%s exits: %v", m, m.exit)

	rebuilt, ok := errors.AsType[*cluster.RebuiltError](m.exit)
	renamed := ok && rebuilt.Release == m.release.String()

	if !renamed && ((m.exit != nil && !leftHungHandler(m)) || !m.run.stopping) {
		if !w.step.disturbed || (w.Strict && !m.run.stopping && !w.sick(m.name)) {
			w.violatef("exit", "%s exited without a fault: %v", m, m.exit)
		}

		w.endanger(m)
	}

	w.vacate(m, restartDelay)
}

func (w *world) vacate(m *machine, down time.Duration) {
	m.run.exited.Store(true)

	if m.run.store != nil {
		m.run.store.Close()
	}

	m.run, m.bootAt = nil, time.Now().Add(down)
	m.upsets++
	w.publish()
}

var errKilled = errors.New("killed")

// kill cuts the power of machines for some time.
func (w *world) kill(down time.Duration, victims ...*machine) {
	synctest.Wait()
	w.notef("kill %v for %v", victims, down)

	var nodes []*seguetest.Node

	for _, m := range victims {
		if m.run != nil {
			nodes = append(nodes, m.run.Node)
			m.run.killed.Store(true)
			m.exit = errKilled
			w.step.kills++
			w.interrupted = append(w.interrupted, m.run.activations.recent(probationTime)...)
			m.disk.Crash()
			w.endanger(m)
			w.vacate(m, down)
		}
	}

	w.cluster.Kill(nodes...)
}

// stop sends SIGTERM and waits for the exits. The machines stay disabled.
func (w *world) stop(group ...*machine) {
	w.notef("stop %v", group)

	for _, m := range group {
		m.enabled = false
		if m.run != nil {
			m.run.stopping = true
			m.run.Terminate()
		}
	}

	w.await("nodes to exit after SIGTERM", func() error {
		return unless(!slices.ContainsFunc(group, func(m *machine) bool { return m.run != nil }), "%v were stopped", group)
	})
}

func (w *world) start(group ...*machine) {
	for _, m := range group {
		m.enabled, m.bootAt = true, time.Now()
	}

	w.supervise()
}

// retire stops nodes as an orchestrator does, until all have exited cleanly.
func (w *world) retire(group ...*machine) {
	const attempts = 6

	for range attempts {
		w.awaitReady(without(w.machines, group...)...)
		w.await("nodes to run before they are stopped", func() error {
			return unless(!slices.ContainsFunc(group, func(m *machine) bool { return m.run == nil }), "some of %v are down", group)
		})

		group = w.stopAndDiscard(group...)
		if len(group) == 0 {
			return
		}

		w.awaitHealed()
		w.sleep(upTo(w.rand, 8*time.Second))
	}

	w.fatalf("stuck", "%v did not stop cleanly in %d attempts", group, attempts)
}

// stopAndDiscard deletes the disk of each node that exits cleanly. It restarts and returns the others.
func (w *world) stopAndDiscard(group ...*machine) []*machine {
	upsets := map[*machine]int{}

	for _, m := range without(w.machines, group...) {
		if m.run != nil && !m.isolated {
			upsets[m] = m.upsets
		}
	}

	w.stop(group...)

	// The last hosts may exit cleanly with their state on disk, so a peer must have run throughout.
	maps.DeleteFunc(upsets, func(m *machine, before int) bool { return m.upsets != before })

	for _, m := range group {
		if (m.exit == nil || leftHungHandler(m)) && len(upsets) > 0 {
			w.notef("delete the disk of %s", m)
			w.discard(m)
			group = without(group, m)
		}
	}

	w.start(group...)

	return group
}

func (w *world) ready(m *machine) error {
	if m.run == nil {
		return fmt.Errorf("%s is down: %w", m, m.exit)
	}

	ctx, cancel := context.WithTimeout(w.t.Context(), time.Second)
	defer cancel()

	return m.run.Ready(ctx)
}

func (w *world) allReady(group []*machine) error {
	for _, m := range group {
		if err := w.ready(m); err != nil && !w.isBarred(m.release) && !rightlyRejected(m, err) && !w.outgrown(m, err) && !w.lacksConsent(m, err) {
			return err
		}
	}

	return nil
}

// outgrown reports whether a node of a replaced release is unready because the owners now have a larger
// kind of store. That is right after a restart without shards.
func (w *world) outgrown(m *machine, unready error) bool {
	refused := strings.Contains(unready.Error(), "uses the embedded store, but") || strings.Contains(unready.Error(), "does not store state, but")

	return refused && m.release.serial < w.release.serial && m.release.storage != w.release.storage
}

func (w *world) awaitReady(group ...*machine) {
	w.await("readiness", func() error { return w.allReady(group) })
}
