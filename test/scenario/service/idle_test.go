//go:build scenarios

package service_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/memstore"
)

// An idleRig has one serving node, whose processes expire.
type idleRig struct {
	*seguetest.Cluster

	t    *testing.T
	cfg  node.Config
	disk *memstore.Disk // nil without a store
	node *seguetest.Node
}

const (
	idleTimeout = 150 * time.Second // members of a block stay packed if over a minute remains
	idleKeys    = 12
)

// retainingStore never deletes saved idle times, like a version of Segue that does not know them.
type retainingStore struct{ store.Store }

func (s retainingStore) Write(ctx context.Context, batches []store.Batch) error {
	batches = slices.Clone(batches)
	for i := range batches {
		batches[i].Ops = slices.DeleteFunc(slices.Clone(batches[i].Ops), func(op store.Op) bool { return string(op.Key) == "i" })
	}

	return s.Store.Write(ctx, batches)
}

func newIdleRig(t *testing.T, disk *memstore.Config, options ...node.KindOption) *idleRig {
	t.Helper()

	r := &idleRig{Cluster: testcluster.Volatile(seguetest.New(t)), t: t, cfg: release("1.0.0", append(options, node.ExpireIdle(idleTimeout))...)}
	r.cfg.Name, r.cfg.DataDir = "first", t.TempDir()
	r.cfg.Shards, r.cfg.Checkpoint = 1, disk == nil

	if disk != nil {
		r.disk, r.cfg.Durability = memstore.New(*disk), node.DurabilitySync
	}

	r.start()
	r.each("unused", "add")
	r.each("read", "add")

	return r
}

func (r *idleRig) start() {
	if r.disk != nil {
		r.cfg.Store = retainingStore{r.disk.Open()}
	}

	r.node = r.Start(r.cfg)
}

func (r *idleRig) each(prefix, message string) {
	r.t.Helper()

	for i := range idleKeys {
		expect(r.t, r.node, fmt.Sprint(prefix, i), message, 1)
	}
}

func (r *idleRig) stop(n *seguetest.Node) {
	if err := r.Stop(n); err != nil {
		r.t.Fatal(err)
	}
}

func (r *idleRig) startAnother() {
	r.cfg.Name, r.cfg.DataDir = r.cfg.Name+"x", r.t.TempDir()
	r.start()
}

func (r *idleRig) replace() {
	old := r.node
	r.startAnother()
	r.Advance(3 * time.Second) // for a mirror
	r.stop(old)
}

func (r *idleRig) undoRollout() {
	r.cfg.Release = "1.1.0"
	r.startAnother()
	r.Rollout("1.1.0")
	r.Undo()
}

func (r *idleRig) restart() {
	r.stop(r.node)

	if r.disk != nil {
		r.cfg.Store.Close()
	}

	r.Advance(2 * idleTimeout)
	r.start()
}

func (r *idleRig) coldStart() {
	r.stop(r.node)
	r.startAnother()
}

func TestIdleTimeSurvives(t *testing.T) {
	hook := node.OnActivate(func(context.Context, string, *counter) (func(node.Reason), error) { return func(node.Reason) {}, nil })
	shared := &memstore.Config{Shared: true}

	for name, c := range map[string]struct {
		disk    *memstore.Config
		options []node.KindOption
		event   func(*idleRig)
	}{
		"two moves":             {event: func(r *idleRig) { r.replace(); r.replace() }},
		"move to the mirror":    {options: []node.KindOption{node.Mirrors(1)}, event: (*idleRig).replace},
		"undo with a hook":      {options: []node.KindOption{hook}, event: (*idleRig).undoRollout},
		"move and checkpoint":   {event: func(r *idleRig) { r.replace(); r.restart() }},
		"embedded store":        {disk: &memstore.Config{}, event: (*idleRig).restart},
		"move and shared store": {disk: shared, event: func(r *idleRig) { r.replace(); r.restart() }},
		"cold start":            {disk: shared, event: (*idleRig).coldStart},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newIdleRig(t, c.disk, c.options...)
				r.Advance(65 * time.Second)
				r.each("read", "get")
				c.event(r)
				r.Advance(idleTimeout - 60*time.Second)
				r.each("read", "get")

				for i := range idleKeys {
					if err := ask(t, r.node, fmt.Sprint("unused", i), "get"); !errors.Is(err, segue.ErrNotFound) {
						t.Errorf("unused%d has not expired: %v", i, err)
					}
				}
			})
		})
	}
}

// The idle times of an earlier stop lack the queries that a crashed owner has answered since.
func TestStaleIdleTimesAreIgnored(t *testing.T) {
	for name, start := range map[string]func(*idleRig){"restart": (*idleRig).start, "cold start": (*idleRig).startAnother} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newIdleRig(t, &memstore.Config{Shared: true})
				r.Advance(idleTimeout - 20*time.Second)
				r.restart()
				r.each("read", "get")
				r.Advance(time.Second)
				r.Kill(r.node)
				start(r)
				r.Advance(40 * time.Second)
				r.each("read", "get")
			})
		})
	}
}
