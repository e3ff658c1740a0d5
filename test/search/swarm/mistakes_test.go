//go:build scenarios

package swarm_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

func mistakes() []action {
	durable := setup.durable
	database := func(s setup) bool { return s.release.storage == shared }
	files := func(s setup) bool { return s.release.storage == embedded && s.Files }

	all := []action{
		{name: "missing setting", weight: 2, applies: durable, run: func(w *world) { w.restartWith(withoutDurability) }},
		{name: "wrong database", weight: 3, applies: database, run: func(w *world) { w.restartWith(otherDatabase()) }},
		{name: "new node without its setting", weight: 1, applies: durable, run: func(w *world) { w.addUnfit(withoutDurability) }},
		{name: "new node with a wrong database", weight: 1, applies: database, run: func(w *world) { w.addUnfit(otherDatabase()) }},
		{name: "new node without its database", weight: 1, applies: database, run: func(w *world) { w.addUnfit(unreachableDatabase) }},
		{name: "rewound database", weight: 4, applies: database, run: (*world).rewindDatabase},
		{name: "damaged file", weight: 6, applies: files, run: (*world).damageFile},
		{name: "lost disk", weight: 4, applies: func(s setup) bool { return s.Nodes == 3 }, run: (*world).loseDisk},
		{name: "stray node", weight: 1, run: (*world).strayNode},
		{name: "SIGTERM during a start", weight: 4, run: (*world).stopDuringStart},
		{
			name: "abandoned durability", weight: 2, run: (*world).abandonDurability,
			applies: func(s setup) bool { return !s.durable() && s.Checkpoint && s.Map },
		},
	}

	for i := range all {
		all[i].mistake = true
	}

	return all
}

// withoutDurability removes the store. A node with the defaults then falls back from a database to the embedded store, and loses
// that only by being volatile.
func withoutDurability(cfg *node.Config) {
	cfg.Volatile = cfg.Volatile || cfg.Store == nil || !cfg.Store.Shared()
	cfg.Durability = ""
	cfg.Store = nil
	cfg.PassivateAfter = 0
}

func otherDatabase() func(*node.Config) {
	other := newDatabase()

	return func(cfg *node.Config) { cfg.Store = other.Open() }
}

func unreachableDatabase(cfg *node.Config) {
	c := connection{cfg.Store, new(atomic.Bool)}
	c.offline.Store(true)
	cfg.Store = c
}

// halt stops or kills nodes. The machines stay disabled.
func (w *world) halt(group ...*machine) {
	if chance(w.rand, 50) {
		w.stop(group...)

		return
	}

	w.kill(0, group...)

	for _, m := range group {
		m.enabled = false
	}
}

// neverReady requires that misconfigured nodes are not ready for some time.
func (w *world) neverReady(group ...*machine) {
	for end := time.Now().Add(3*time.Second + upTo(w.rand, 8*time.Second)); time.Now().Before(end); w.sleep(250 * time.Millisecond) {
		for _, m := range group {
			if w.ready(m) == nil {
				w.fatalf("false readiness", "%s is ready, although it cannot reach the cluster's state", m)
			}
		}
	}
}

// restartWith restarts one or all nodes with a wrong setting, and then corrects it.
func (w *world) restartWith(mistake func(*node.Config)) {
	group := w.victims(w.rand, pick(w.rand, 1, w.Nodes))
	w.halt(group...)

	for _, m := range group {
		m.misconfigure = mistake
	}

	w.start(group...)
	w.neverReady(group...)
	w.halt(group...)
	w.notef("correct the setting")

	for _, m := range group {
		m.misconfigure = nil
	}

	w.start(group...)
}

// addUnfit adds a node with a wrong setting, and removes it again.
func (w *world) addUnfit(mistake func(*node.Config)) {
	r := w.release
	if chance(w.rand, 50) {
		w.releases++
		r.serial = w.releases
	}

	m := w.provision(1, r)[0]
	m.misconfigure = mistake
	w.neverReady(m)
	w.stop(m)
	w.discard(m)
}

// rewindDatabase returns the database to an earlier state, under running or stopped nodes.
func (w *world) rewindDatabase() {
	restore, saved := w.database.Backup(), time.Now()
	w.sleep(time.Second + upTo(w.rand, 3*time.Second))

	rewind := func() {
		w.notef("rewind the database")
		w.oracle.excuse(saved.Add(-2 * node.DefaultAsyncBound))
		restore()
	}

	if chance(w.rand, 30) {
		w.reboot(rewind)
	} else {
		rewind()
		w.sleep(upTo(w.rand, 6*time.Second))
		w.reboot(func() {})
	}

	w.oracle.allow(excuse{oldest: saved, newest: time.Now(), destruction: true}) // the database has the only copy
}

// damageFile kills a node and damages its embedded store. If the node refuses the store, the
// operator puts the intact files back.
func (w *world) damageFile() {
	m := pick(w.rand, w.machines...)
	w.sleep(3 * time.Second) // until the store has a log
	w.kill(0, m)

	intact := map[string][]byte{}
	paths, _ := filepath.Glob(filepath.Join(w.cluster.Dir(m.dir), "store.db*"))

	for _, path := range paths {
		content, err := os.ReadFile(path)
		w.must(err)

		intact[path] = content
	}

	path := pick(w.rand, paths...)
	if used := len(bytes.TrimRight(intact[path], "\x00")); chance(w.rand, 60) {
		size := w.rand.IntN(used + 1)
		w.notef("truncate %s from %d to %d bytes", filepath.Base(path), used, size)
		w.must(os.Truncate(path, int64(size)))
	} else {
		w.notef("delete %s", filepath.Base(path))
		w.must(os.Remove(path))
	}

	damaged := time.Now()

	w.oracle.excuse(time.Time{})
	w.start(m)

	upsets := m.upsets
	if m.run != nil {
		w.sleep(fenceAfter) // it may refuse the store only once it has joined
	}

	if m.run != nil && m.upsets == upsets {
		w.oracle.allow(excuse{newest: damaged, destruction: len(w.machines) == 1}) // otherwise a mirror has a copy

		return
	}

	w.kill(0, m)
	w.notef("put the files back")

	for path, content := range intact {
		w.must(os.WriteFile(filepath.Join(w.cluster.Dir(m.dir), filepath.Base(path)), content, 0o600))
	}
}

func (w *world) must(err error) {
	if err != nil {
		w.t.Fatal(err)
	}
}

// loseDisk replaces a machine's disk. The operator gives the old node up only if its disk had
// the only copy of some state.
func (w *world) loseDisk() {
	var (
		members []admin.Member
		status  admin.Status
	)

	resume := w.pauseClients()

	for _, address := range w.clients.accounts {
		w.create(address)
	}

	w.setRegisters(unusedSerial)
	w.sleep(mirrorDelay)
	resume()
	w.sleep(upTo(w.rand, time.Second))
	w.await("three voters", func() error {
		return w.ask(func(ctx context.Context, c *admin.Client, s admin.Status) (err error) {
			status = s
			members, err = c.Members(ctx)

			return errors.Join(err, unless(s.VotersHealthy == 3 && s.Health == admin.Healthy, "%d are healthy: %q", s.VotersHealthy, s.Reasons))
		})
	})

	m := pick(w.rand, w.machines...)
	name := m.run.Name().String()
	id := members[slices.IndexFunc(members, func(member admin.Member) bool { return member.Node == name && member.Status == admin.StatusAlive })].ID

	w.kill(restartDelay, m)
	w.notef("replace the disk of %s; shards are %+v", m, status.Shards)
	w.replaceDisk(m)

	if w.release.storage == embedded && !w.Mirrors {
		w.oracle.excuse(time.Time{})
		w.sleep(7 * time.Second)
		w.command("give up "+m.name, func(ctx context.Context, c *admin.Client) (admin.Rollout, error) {
			_, err := c.ForceLeave(ctx, id.String())
			if errors.Is(err, segue.ErrNotFound) {
				err = nil // it had no shards
			}

			return admin.Rollout{}, err
		})
	}
}

// strayNode lets a node of the first release join for some time.
func (w *world) strayNode() {
	r := w.plan.release
	r.storage = w.release.storage
	r.automatic = r.automatic && r.serial == w.release.serial // it would otherwise deploy itself

	m := w.provision(1, r)[0]
	w.sleep(upTo(w.rand, 6*time.Second))
	w.retire(m)
}

// stopDuringStart sends SIGTERM at a random moment after a node was started again.
func (w *world) stopDuringStart() {
	spare := w.provision(1, w.release)[0]
	w.settle()

	m := pick(w.rand, without(w.machines, spare)...)
	w.kill(0, m)
	w.start(m)
	w.sleep(upTo(w.rand, pick(w.rand, 30*time.Millisecond, time.Second, 6*time.Second)))

	if len(w.stopAndDiscard(m)) > 0 {
		w.awaitReady(m)
		w.retire(m)
	}
}

// abandonDurability rolls out to a shared store and back, deletes entries, and later enables the
// same store by a restart.
func (w *world) abandonDurability() {
	resume := w.pauseClients()
	defer resume()

	w.setRegisters(unusedSerial)

	w.releases++
	attempt := release{serial: w.releases, version: w.release.version, storage: shared}

	if chance(w.rand, 30) {
		w.rollout(attempt, undo)
	} else {
		m := w.provision(1, attempt)[0]
		w.awaitReady(m)
		w.awaitPhase(w.startRollout(attempt, true), admin.Baking)
		w.kill(0, m)
		w.discard(m)
		w.sleep(fenceAfter)
	}

	w.settle()
	w.setRegisters(absent)
	w.sleep(pick(w.rand, time.Second, longOutage))

	w.reboot(func() {
		w.releases++
		w.release.serial, w.release.storage = w.releases, shared

		for _, m := range w.machines {
			m.release = w.release
		}
	})
}

// unusedSerial is a value that no client writes.
const unusedSerial = 1 << 20

// setRegisters writes all keys of the map. The clients must be paused.
func (w *world) setRegisters(value int) {
	for _, reg := range w.clients.registers {
		w.await("a write to the map", func() error {
			return w.aside(callTimeout, func(ctx context.Context) error { return w.writeRegister(ctx, reg, value) })
		})
	}
}
