//go:build scenarios

package swarm_test

import (
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

const visitIdle = 40 * time.Second

// withStep appends an action to one seed in 23, which keeps the steps of known seeds.
func withStep(p plan, remainder uint64, a action) (_ plan, added bool) {
	if p.seed%23 != remainder || p.steps[len(p.steps)-1].last || (a.applies != nil && !a.applies(p.setup)) {
		return p, false
	}

	r, s := rand.New(rand.NewPCG(p.seed, math.MaxUint32+remainder)), step{action: a}
	if chance(r, 60) {
		s.fault = drawFault(r, faults())
	}

	p.steps = append(p.steps, s)

	return p, true
}

func withIdleTime(p plan) plan {
	p, added := withStep(p, 4, action{name: "idle time", run: (*world).outlastIdleTime})
	p.Visits = added

	return p
}

func (w *world) withVisitKind(kinds []node.Kind) []node.Kind {
	if !w.Visits {
		return kinds
	}

	return append(kinds, node.NewKind(schema.MustDefine[cart]("visit", 1), w.mirrorOption(), node.ExpireIdle(visitIdle),
		node.On("add", func(*node.Turn, *cart, addItem) (struct{}, error) { return struct{}{}, nil }),
		node.Query("read", func(*node.Turn, *cart, readAll) (struct{}, error) { return struct{}{}, nil })))
}

// outlastIdleTime reads every other visit before an operation. None of those may expire early, and without a
// fault the others must expire on time.
func (w *world) outlastIdleTime() {
	rest := func(d time.Duration) {
		resume := w.pauseClients()
		w.sleep(d)
		resume()
	}

	keys := w.sleeperKeys("visit")
	for _, key := range keys {
		w.call("visit/"+key, addItem{}, nil)
	}

	rest(visitIdle * 3 / 4)

	read := time.Now()

	for i := 0; i < len(keys); i += 2 {
		w.call("visit/"+keys[i], readAll{}, nil)
	}

	punctual := w.moveOrReboot() && !w.step.disturbed

	w.mayStrike(1)
	w.awaitHealed()
	w.settle()
	rest(visitIdle*7/8 - time.Since(read))

	for i, key := range keys {
		switch exists := w.visitExists(key); {
		case i%2 == 0 && !exists && time.Since(read) < visitIdle && !w.oracle.lostSince(w.step.began, "visit/"+key):
			w.violatef("early expiry", "visit/%s is gone %v after it was read", key, time.Since(read))
		case i%2 == 1 && exists && punctual:
			w.violatef("late expiry", "visit/%s has been unused for %v", key, time.Since(w.step.began))
		}
	}
}

// moveOrReboot reports false if it may have aborted a handoff, which restarts idle timeouts.
func (w *world) moveOrReboot() bool {
	switch choice := w.rand.IntN(4); {
	case choice == 0 && (w.durable() || w.Checkpoint):
		w.mayStrike(2)
		w.reboot(func() {})

		return w.Nodes == 1
	case choice == 1:
		w.rollout(w.nextRelease(), undo)

		return false
	case choice == 2:
		w.rollout(w.nextRelease(), finish)
	default:
		w.replace()
	}

	return true
}

func (w *world) visitExists(key string) (exists bool) {
	w.await("an answer of visit/"+key, func() error {
		err := w.aside(callTimeout, func(ctx context.Context) error {
			return w.through(ctx, func(ctx context.Context, n *node.Node) error {
				_, err := node.Call[struct{}](ctx, n, "visit/"+key, readAll{})

				return err
			})
		})

		exists = err == nil
		if exists || errors.Is(err, segue.ErrNotFound) {
			return nil
		}

		return errors.Join(err, w.healthy())
	})

	return exists
}
