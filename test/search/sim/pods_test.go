//go:build scenarios || simulation

package sim_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet/orchestrator"
	"github.com/segue-cluster/segue/node"
)

const (
	probePeriod    = 200 * time.Millisecond
	restartBackoff = 2 * time.Second
	drainTimeout   = 20 * time.Second
	gracePeriod    = drainTimeout + 30*time.Second // exceeds the drain timeout, as in deploy/helm
)

// A template is what a pod runs.
type template struct {
	release string
	small   bool // at its memory limit: it is killed if it runs a process
}

func (t template) memory() (used, limit uint64) {
	if t.small {
		return 60 << 20, 64 << 20
	}

	return 60 << 20, 8 << 30
}

// A pod is a node as the orchestrator sees it.
type pod struct {
	template

	server   *server // has its address, name and disk
	run      *run    // nil while it waits to boot
	bootAt   time.Time
	killAt   time.Time // the end of the grace period; zero before SIGTERM
	unready  error     // the result of the last probe
	overflow atomic.Bool
}

func (p *pod) terminating() bool { return !p.killAt.IsZero() }

func (t template) status(p *pod) orchestrator.Status {
	return orchestrator.Status{Updated: p.template == t, Ready: p.run != nil && p.unready == nil, Terminating: p.terminating()}
}

// A platform replaces nodes as Kubernetes does. It decides by readiness alone, stops
// a node with SIGTERM, kills it after a grace period and never uses the admin API.
// Only endpoint may be called concurrently.
type platform struct {
	w        *world
	scenario *scenario
	random   *rand.Rand
	pods     []*pod
	free     []*server // addresses, least recently used first
	created  int
	// retained are the disks of deleted pods that did not exit cleanly. The disk of a pod
	// that exited with status 0 is discarded.
	retained []string

	mu        sync.Mutex // guards the field below
	endpoints []*node.Node
}

// endpoint returns a node that passed its last probe, or nil.
func (o *platform) endpoint() *node.Node {
	o.mu.Lock()
	defer o.mu.Unlock()

	if len(o.endpoints) == 0 {
		return nil
	}

	return o.endpoints[rand.IntN(len(o.endpoints))]
}

// create schedules a pod with a new name and an empty disk.
func (o *platform) create(t template) *pod {
	s := o.free[0]
	o.free = o.free[1:]
	o.created++
	s.name, s.dir = fmt.Sprint("p", o.created), ""

	if o.scenario.disks {
		s.dir = o.w.disk()
	}

	return o.schedule(s, t)
}

func (o *platform) schedule(s *server, t template) *pod {
	p := &pod{template: t, server: s, bootAt: time.Now().Add(time.Duration(o.random.IntN(3)) * probePeriod)}
	o.pods = append(o.pods, p)

	return p
}

func (o *platform) boot(p *pod) {
	p.server.configure = func(cfg *node.Config) {
		cfg.Release = p.release
		cfg.Checkpoint = o.scenario.checkpoint
		cfg.Expect = o.scenario.voters
		cfg.DrainTimeout, cfg.HandoffTimeout = drainTimeout, 0
		cfg.Kinds = []node.Kind{walletKind(p.release, o.scenario.mirrors, func() { p.overflow.Store(p.small) })}
		cfg.Memory = p.memory

		if o.scenario.voters == 1 && o.created > 1 {
			cfg.Expect = 0
		}

		for _, other := range o.pods {
			if other != p {
				cfg.Join = append(cfg.Join, other.server.host.IP()+":"+gossipPort)
			}
		}
	}

	o.w.note(p.server.name, "ORCHESTRATOR: boot", "template", p.template, "address", p.server.host.IP(), "disk", p.server.dir)
	p.server.start()
	p.run, p.unready = p.server.current(), errNotReady
}

func (o *platform) terminate(p *pod) {
	o.w.note(p.server.name, "ORCHESTRATOR: SIGTERM")

	p.killAt = time.Now().Add(gracePeriod)
	if p.run != nil {
		p.run.Terminate()
	}
}

// tick waits one probe period and supervises each pod. It removes and returns the
// terminating pods that have ended.
func (o *platform) tick(ctx context.Context) (ended []*pod) {
	time.Sleep(probePeriod)

	var endpoints []*node.Node

	for _, p := range o.pods {
		switch {
		case p.terminating() && (p.run == nil || p.server.current() == nil):
			ended = append(ended, p)
		case p.run == nil:
			if !time.Now().Before(p.bootAt) {
				o.boot(p)
			}
		case p.terminating() && time.Now().After(p.killAt):
			o.w.violate("%s still runs at the end of its grace period", p.server.name)
			p.server.kill()
		case p.overflow.Swap(false), p.release == crashingRelease, p.server.current() == nil:
			o.w.note(p.server.name, "ORCHESTRATOR: crashed", "template", p.template)
			p.server.kill()
			p.run, p.bootAt = nil, time.Now().Add(restartBackoff)
		case !p.terminating():
			p.unready = p.server.probe(ctx)
			if p.unready == nil {
				endpoints = append(endpoints, p.run.Node.Node)
			}
		}
	}

	o.pods = slices.DeleteFunc(o.pods, func(p *pod) bool { return slices.Contains(ended, p) })

	o.mu.Lock()
	defer o.mu.Unlock()

	o.endpoints = endpoints

	return ended
}

// converge updates the pods until all run t and are ready, or until the deadline.
func (o *platform) converge(ctx context.Context, t template, surge int, deadline time.Duration) error {
	o.w.note("", "ORCHESTRATOR: update", "template", t, "surge", surge)

	for began := time.Now(); ; {
		if ended := o.tick(ctx); surge == 0 {
			o.updateInPlace(t, ended)
		} else {
			o.updateWithSurge(t, surge, ended)
		}

		p, pending := orchestrator.Pending(o.pods, t.status)
		if !pending {
			return nil
		}

		if time.Since(began) >= deadline || o.w.violated() {
			return fmt.Errorf("update to %v: %s runs %v, terminating=%v, probe: %w", t, p.server.name, p.template, p.terminating(), p.unready)
		}
	}
}

// updateWithSurge acts as a Deployment with maxUnavailable 0.
func (o *platform) updateWithSurge(t template, surge int, ended []*pod) {
	for _, p := range ended {
		if o.scenario.disks && p.run != nil && p.run.Returned() && p.run.Wait() != nil {
			o.retained = append(o.retained, p.server.dir)
		}

		o.free = append(o.free, p.server)
	}

	plan := orchestrator.Reconcile(orchestrator.Deployment{Replicas: o.scenario.replicas, MaxSurge: surge}, o.pods, t.status)

	for _, p := range plan.Terminate {
		o.terminate(p)
	}

	for range plan.Create {
		o.create(t)
	}
}

// updateInPlace acts as a StatefulSet.
func (o *platform) updateInPlace(t template, ended []*pod) {
	for _, p := range ended {
		o.schedule(p.server, t)
	}

	if p, ok := orchestrator.NextInPlace(o.pods, t.status); ok {
		o.terminate(p)
	}
}

// stopAll sends SIGTERM to every pod, stagger apart, and returns their servers after all have ended.
func (o *platform) stopAll(ctx context.Context, stagger time.Duration) (servers []*server) {
	for _, p := range o.pods {
		o.terminate(p)
		time.Sleep(stagger)
	}

	for len(o.pods) > 0 {
		for _, p := range o.tick(ctx) {
			servers = append(servers, p.server)
		}
	}

	return servers
}

// restart stops the whole cluster and schedules it again.
func (o *platform) restart(ctx context.Context, c *change) {
	s := o.stopAll(ctx, c.stagger)

	if c.exchange {
		o.random.Shuffle(len(s), func(i, j int) { s[i].dir, s[j].dir = s[j].dir, s[i].dir })
		o.random.Shuffle(len(s), func(i, j int) { s[i].name, s[j].name = s[j].name, s[i].name })
	}

	for _, each := range s {
		o.schedule(each, c.template)
	}

	late := o.pods[o.random.IntN(len(o.pods))]
	late.bootAt = late.bootAt.Add(c.late)
}
