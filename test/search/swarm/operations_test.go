//go:build scenarios

package swarm_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

func operations() []action {
	several := func(s setup) bool { return s.Nodes > 1 }
	keepsState := func(s setup) bool { return s.durable() || s.Checkpoint }

	return []action{
		{name: "serve", weight: 4, run: func(w *world) { w.mayStrike(1); w.sleep(2 * time.Second) }},
		{name: "rollout", weight: 4, run: func(w *world) { w.rollout(w.nextRelease(), finish) }},
		{name: "undo", weight: 4, run: func(w *world) { w.rollout(w.nextRelease(), pick(w.rand, undo, undo, abort)) }},
		{name: "failing conversion", weight: 3, run: (*world).failingConversion},
		{name: "replace", weight: 3, run: (*world).replace},
		{name: "restart", weight: 3, applies: several, run: (*world).restart},
		{name: "drain", weight: 1, applies: several, run: (*world).drain},
		{name: "reboot", weight: 3, applies: keepsState, run: func(w *world) { w.mayStrike(2); w.reboot(func() { w.mayStrike(1) }) }},
		{name: "reboot beside a rejected release", weight: 2, applies: keepsState, run: (*world).rebootRejected, alone: true},
		{name: "backup and restore", weight: 2, run: (*world).backUpAndRestore},
		{name: "panic", weight: 2, applies: keepsState, run: (*world).panicAndReboot, alone: true},
		{name: "stop during saves", weight: 1, applies: several, run: (*world).stopDuringSaves, alone: true},
		{
			name: "messages in a long outage", weight: 2, run: (*world).sendInOutage, alone: true,
			applies: func(s setup) bool { return s.Nodes > 1 && s.Messages && s.failingStore() },
		},
		{name: "crash in a rollback", weight: 3, applies: func(s setup) bool { return !s.durable() }, run: (*world).crashInRollback, alone: true},
		{
			name: "crashing activation", weight: 1, run: (*world).crashingActivation, alone: true, last: true,
			applies: func(s setup) bool { return s.Hooks && s.durable() && s.Level == node.DurabilitySync },
		},
	}
}

// call repeats a message until it is answered. The answer may be the expected error.
func (w *world) call(address string, message any, expected error) {
	w.await(fmt.Sprintf("an answer of %s to %T", address, message), func() error {
		err := w.aside(callTimeout, func(ctx context.Context) error {
			return w.through(ctx, func(ctx context.Context, n *node.Node) error {
				_, err := node.Call[struct{}](ctx, n, address, message)

				return err
			})
		})
		if err == nil || errors.Is(err, expected) {
			return nil
		}

		return errors.Join(err, w.healthy())
	})
}

func (w *world) restart() {
	m := pick(w.rand, w.machines...)
	w.mayStrike(2)
	w.stop(m)
	w.sleep(upTo(w.rand, 2*time.Second))
	w.start(m)
}

func (w *world) drain() {
	m := pick(w.rand, w.machines...)
	name := m.run.Name().String()

	w.command("drain "+m.name, func(ctx context.Context, c *admin.Client) (admin.Rollout, error) {
		_, err := c.Drain(ctx, name)

		return admin.Rollout{}, err
	})
	w.mayStrike(1)
	w.sleep(2 * time.Second)
	w.awaitHealed()
	w.command("undrain "+m.name, func(ctx context.Context, c *admin.Client) (admin.Rollout, error) {
		_, err := c.Undrain(ctx, name)

		return admin.Rollout{}, err
	})
}

// reboot stops all nodes at once, and starts them again.
func (w *world) reboot(meanwhile func()) {
	w.audience.shutOut.Store(true)
	w.stop(w.machines...)
	w.audience.shutOut.Store(false)
	meanwhile()
	w.start(w.machines...)
}

// rebootRejected requires that a release gets no shards after its rollout was undone.
func (w *world) rebootRejected() {
	w.releases++
	to := release{serial: w.releases, version: w.release.version, storage: w.release.storage}
	added := w.provision(w.Nodes, to)
	w.awaitReady(added...)
	w.roll(to, undo)

	began := time.Now()

	w.reboot(func() {})
	w.sleep(6 * time.Second)
	w.await("the owners", func() error {
		return w.ask(func(ctx context.Context, c *admin.Client, s admin.Status) error {
			// A node that has not heard yet that all are stopping uses the release as a last resort.
			var moved []segue.ShardID

			err := c.Events(ctx, admin.EventFilter{Types: []string{"shard.moved"}}, func(e admin.Event) error {
				if !e.Time.Before(began) && e.Time.Before(began.Add(time.Second)) {
					moved = append(moved, e.Shards...)
				}

				return nil
			})
			if err != nil {
				return err
			}

			owners, err := c.Owners(ctx, admin.OwnerFilter{Release: to.String()})
			for _, o := range owners {
				if !slices.Contains(moved, o.Shard) {
					w.violatef("rejected release", "%v has shard %d after the reboot", to, o.Shard)
				}
			}

			return errors.Join(err, unless(s.Shards.Owned == s.Shards.Total, "shards are %+v", s.Shards))
		})
	})
	w.retireAll(added)
}

// backUpAndRestore takes a backup under load, destroys the cluster, and restores into a new one.
func (w *world) backUpAndRestore() {
	var (
		file   bytes.Buffer
		began  time.Time
		backup admin.Backup
	)

	backUp := func() {
		w.command("back up", func(ctx context.Context, c *admin.Client) (_ admin.Rollout, err error) {
			file.Reset()

			began = time.Now()
			backup, err = c.Backup(ctx, &file, nil)

			return admin.Rollout{}, err
		})
		w.awaitHealed()
		w.settle()
		w.audit()
	}

	w.mayStrike(1)
	backUp()

	if len(backup.Losses) > 0 { // a restore would refuse it; they have been accepted since
		backUp()
	}

	resume := w.pauseClients()
	defer resume()

	w.kill(0, w.machines...)
	w.machines, w.database = nil, newDatabase()
	w.release = w.nextRelease()
	w.release.reuses = "" // neither the cluster nor its database knows an earlier build
	w.oracle.restored(began)

	for _, reg := range w.clients.registers {
		reg.restored(began)
	}

	w.form()
	w.command("restore", func(ctx context.Context, c *admin.Client) (admin.Rollout, error) {
		_, err := c.Restore(ctx, bytes.NewReader(file.Bytes()), int64(file.Len()), admin.RestoreOptions{}, nil)

		return admin.Rollout{}, err
	})
	w.shelves.populated = time.Now()
}

func (w *world) create(address string) {
	w.await(address+" to be created", func() error {
		return w.aside(2*callTimeout, func(ctx context.Context) error {
			return w.post(ctx, address, post{ID: fmt.Sprint("created", time.Now().UnixNano())}, true)
		})
	})
}

// stopDuringSaves stops a node while deactivation hooks save expired carts, and uses them again.
func (w *world) stopDuringSaves() {
	use := func(want int) {
		for i := range 2 * w.Shards {
			var got cart

			address := fmt.Sprint("cart/", w.step.began.UnixNano(), "-", i)

			err := w.aside(4*cartSave, func(ctx context.Context) (err error) {
				got, err = node.Call[cart](ctx, w.machines[0].run.Node.Node, address, addItem{})

				return err
			})
			if err != nil || got.Items != want {
				w.fatalf("lost save", "%s has %d items, want %d: %v", address, got.Items, want, err)
			}
		}
	}

	use(1)
	w.sleep(cartIdle + cartSave/4)

	stopped := w.machines[1]
	stopped.enabled, stopped.run.stopping = false, true
	stopped.run.Terminate()
	w.sleep(cartSave / 4)
	use(2)
	w.stop(stopped)
	w.start(stopped)
}

// sendInOutage has messages under way when a store fails for longer than request IDs are kept.
func (w *world) sendInOutage() {
	resume := w.pauseClients()
	defer resume()

	w.step.disturbed = true
	w.after(upTo(w.rand, 2*syncTime+4*w.Latency), func() { w.longStoreOutage(w.rand) })
	w.aside(2*callTimeout, func(ctx context.Context) error {
		var group sync.WaitGroup

		for i, from := range w.clients.accounts {
			m := post{ID: fmt.Sprint(from, time.Now().UnixNano()), To: w.clients.accounts[(i+1)%len(w.clients.accounts)]}
			group.Go(func() { w.post(ctx, from, m, true) })
		}

		group.Wait()

		return nil
	})
	w.awaitHealed()
}

const deadlyKey = "deadly"

// crashingActivation requires that a process whose activation crashes its node stops doing so.
func (w *world) crashingActivation() {
	const (
		maxCrashes = 12
		quiet      = 25 * time.Second
	)

	w.create("plain/" + deadlyKey)
	w.step.disturbed = true
	w.deadly.Store(true)
	w.reboot(func() {})

	for crashes := -1; crashes != w.step.crashes; w.sleep(quiet) {
		crashes = w.step.crashes
		if crashes > maxCrashes {
			w.fatalf("crash loop", "one process has crashed %d nodes", crashes)
		}
	}
}
