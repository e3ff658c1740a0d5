//go:build scenarios || postgres

package rollout_test

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store/memstore"
)

// A crashLoop describes how the pods of release 1.0.0 crash. At most one is down at a time.
type crashLoop struct {
	down, up time.Duration // how long a pod is down, and how long all run before the next crash
	leader   bool          // the leader crashes; otherwise the pods crash in turn
}

var (
	inTurn     = crashLoop{down: time.Second, up: 2 * time.Second}
	eachLeader = crashLoop{down: time.Second, up: 3 * time.Second, leader: true}
	neverAllUp = crashLoop{down: 3 * time.Second}
)

// An outage is a deployment on a shared store whose release is in a crash loop.
type outage struct {
	*deployment

	loop    crashLoop
	old     []*pod
	victim  *pod // nil while all pods run
	crashes int
	due     time.Time

	callsPerTick int
	calls        sync.WaitGroup
	sent, acked  [counterCount]atomic.Int64
}

func simulateOutage(t *testing.T, loop crashLoop, surge int, test func(o *outage)) {
	t.Helper()
	t.Parallel()

	database := sync.OnceValue(func() *memstore.Disk { return memstore.New(memstore.Config{Shared: true}) })
	dir := t.TempDir()

	simulateWith(t, good("1.0.0"), surge, func(cfg node.Config) node.Config {
		cfg.Durability, cfg.Store = node.DurabilitySync, database().Open()
		cfg.DataDir = dir + "/" + cfg.Name
		cfg.Rollout.StageTime = 20 * time.Second

		return cfg
	}, func(d *deployment) {
		o := &outage{deployment: d, loop: loop, old: d.of("1.0.0")}
		d.writesPerTick, d.disturb = 0, o.disturb
		d.patience = 2 * patience
		d.run(5 * time.Second)
		test(o)
		o.end()
	})
}

func (o *outage) disturb() {
	o.stopping = slices.DeleteFunc(o.stopping, func(p *pod) bool { return slices.Contains(o.old, p) }) // they may exit uncleanly

	switch {
	case time.Now().Before(o.due):
	case o.victim != nil:
		o.revive()
	default:
		o.strike()
	}

	ready := o.readyPods()

	for i := 0; i < o.callsPerTick && len(ready) > 0; i++ {
		o.writes++
		n, key := ready[i%len(ready)].Node.Node, o.writes%counterCount

		o.sent[key].Add(1)
		o.calls.Go(func() {
			ctx, cancel := context.WithTimeout(o.t.Context(), time.Second)
			defer cancel()

			if _, err := node.Ask[meter](ctx, n, address(key), "add", none{}); err == nil {
				o.acked[key].Add(1)
			}
		})
	}
}

// strike kills the next pod. The turn of a deleted pod passes without a crash, so the others keep their rate.
func (o *outage) strike() {
	o.victim, o.due = o.old[o.crashes%replicas], time.Now().Add(o.loop.down)
	o.crashes++

	if o.loop.leader {
		if p := o.leader(); slices.Contains(o.old, p) {
			o.victim = p
		}
	}

	if slices.Contains(o.pods, o.victim) {
		o.Kill(o.victim.Node)
		o.victim.ready = false
	}
}

func (o *outage) revive() {
	if slices.Contains(o.pods, o.victim) {
		o.victim.Node = o.Launch(o.equip(o.victim.cfg))
	}

	o.victim, o.due = nil, time.Now().Add(o.loop.up)
}

// end stops the crashes, and requires each counter to hold the acknowledged writes, and at most those that were sent.
func (o *outage) end() {
	o.deployment.disturb = nil
	o.revive()
	o.calls.Wait()
	o.run(10 * time.Second)

	for i, before := range o.acknowledged {
		least, most := before+o.acked[i].Load(), before+o.sent[i].Load()

		got, err := node.Ask[meter](o.t.Context(), o.readyPods()[0].Node.Node, address(i), "get", none{})
		if err != nil || got.N < least || got.N > most {
			o.t.Errorf("%s = %d, %v; want %d to %d", address(i), got.N, err, least, most)
		}

		o.acknowledged[i] = got.N
	}
}

// startByHand adds the pods of a release beside the old ones, and starts its rollout once.
func (o *outage) startByHand(cfg node.Config) {
	cfg.AutoRollout, o.paused = false, true

	for range replicas {
		o.launch(cfg)
	}

	pods := o.of(cfg.Release)
	o.until("the new pods are ready", func() bool { return !slices.ContainsFunc(pods, func(p *pod) bool { return !p.ready }) })
	o.until("a pod is down", func() bool { return o.victim != nil })

	result := make(chan error, 1)

	go func() {
		_, err := pods[0].Admin().StartRollout(o.t.Context(), admin.StartRequest{
			To: cfg.Release, Gates: []string{"errors"}, StageMS: 20_000, BakeMS: 5000,
		})
		result <- err
	}()

	o.until("the start is answered", func() bool { return len(result) > 0 })

	if err := <-result; err != nil {
		o.t.Fatal(err)
	}
}

func deployFix(o *outage) {
	o.deploy(good("1.0.1"))
	o.awaitPhase(admin.Completed)
	o.checkLedger("1.0.0>1.0.1 completed")
}

func TestFixForACrashLoop(t *testing.T) {
	t.Parallel()

	for name, loop := range map[string]crashLoop{
		"in turn":                inTurn,
		"never all up":           neverAllUp,
		"a leader in each stage": {down: time.Second, up: 14 * time.Second, leader: true},
		"down until fenced":      {down: 10 * time.Second, up: 2 * time.Second},
	} {
		t.Run(name, func(t *testing.T) { simulateOutage(t, loop, replicas, deployFix) })
	}
}

// Old pods are deleted while they are down, and so cannot pass on their votes.
func TestFixForACrashLoopOneByOne(t *testing.T) {
	simulateOutage(t, neverAllUp, 1, func(o *outage) {
		fix := good("1.0.1")
		o.paused, o.callsPerTick = true, 1

		for range replicas {
			p := o.launch(fix)
			o.until("the new pod is ready", func() bool { return p.ready })
			o.until("an old pod is down", func() bool { return slices.Contains(o.pods, o.victim) })
			o.terminate(o.victim)
			o.step()
		}

		deployFix(o)
	})
}

func TestFixForACrashLoopByHand(t *testing.T) {
	simulateOutage(t, neverAllUp, replicas, func(o *outage) {
		o.callsPerTick = 10
		o.startByHand(good("1.0.1"))
		o.awaitPhase(admin.Completed)
	})
}

// No leader lasts for the three evaluations that fail a gate.
func TestBadFixForACrashLoop(t *testing.T) {
	simulateOutage(t, eachLeader, replicas, func(o *outage) {
		o.callsPerTick, o.template = 4, erring("1.0.1", always)
		o.awaitPhase(admin.RolledBack)

		if o.everReady["1.0.1"] {
			o.t.Error("the release was ready")
		}

		// The quorum does not depend on the bad release.
		o.paused = true

		for _, p := range o.of("1.0.1") {
			o.Kill(p.Node)
			o.terminate(p)
		}
	})
}

// The only new pod replaces one of the dead voters, and no further pod comes until it is ready.
func TestAVoterWithoutAReplacementIsNotAwaited(t *testing.T) {
	t.Parallel()

	dir := t.TempDir()

	simulateWith(t, good("1.0.0"), 1, func(cfg node.Config) node.Config {
		cfg.Voters, cfg.Mirrors = 5, 1
		cfg.DataDir = dir + "/" + cfg.Name

		return cfg
	}, func(d *deployment) {
		d.paused, d.writesPerTick = true, 0
		doomed := []*pod{d.launch(d.template), d.launch(d.template)}

		for _, p := range doomed {
			d.run(15 * time.Second)
			d.Kill(p.Node)
		}

		d.pods, d.paused = d.pods[:replicas], false
		d.deploy(good("1.0.1"))
	})
}
