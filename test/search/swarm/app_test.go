//go:build scenarios

package swarm_test

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node"
)

const (
	maxPrograms = 60 // of a seed
	maxAppSkew  = 200 * time.Millisecond
)

// applicationSeeds run without -seed.
var applicationSeeds = []uint64{1, 2, 3, 4, 5, 6, 14, 16, 29, 52, 66, 67, 9061, 731464}

// swarmAppSeeds are seeds of TestSwarm that draw an application.
var swarmAppSeeds = []uint64{100007, 100063, 100430, 100549, 100700}

// appFeatures describe the generated application of a seed.
type appFeatures struct {
	Steps   int  // it runs during the first so many steps; 0 if the seed has none
	Alone   bool // the nodes have no other kinds
	Kinds   [3]walletKind
	Bugs    int // percentage of the jobs
	Flood   flood
	Patient bool // the last audit waits for the attempts that a trial has postponed
	Skewed  bool // the clocks differ by up to twice maxAppSkew
}

func drawApp(r *rand.Rand, steps int) appFeatures {
	f := appFeatures{Steps: steps, Bugs: pick(r, 10, 30, 30, 50), Patient: chance(r, 10)}

	for i := range f.Kinds {
		f.Kinds[i] = walletKind{Sectioned: chance(r, 50), Hooked: chance(r, 40), Declares: chance(r, 70)}
	}

	if chance(r, 20) {
		f.Flood = pick(r, chainFlood, ringFlood, ringFlood, growingRing)
	}

	return f
}

// appOperations are the operations that lose no state, and whose gates tolerate failing handlers.
func appOperations() []action {
	names := []string{"serve", "rollout", "undo", "replace", "restart", "drain", "reboot"}

	return slices.DeleteFunc(operations(), func(a action) bool { return !slices.Contains(names, a.name) })
}

// withApplication runs an application in some seeds of the swarm, until the first step that may lose state. It has its own source of
// random numbers, and spares the pinned seeds, whose timing it would change.
func withApplication(p plan) plan {
	r := rand.New(rand.NewPCG(p.seed, 1<<41))
	protected := p.durable() && p.Level == node.DurabilitySync

	steps := slices.IndexFunc(p.steps, func(s step) bool {
		known := s.name == "growth" || slices.ContainsFunc(appOperations(), func(a action) bool { return a.name == s.name })

		return !known || (s.fault != nil && (!protected || s.fault.name == crashLoopFault))
	})
	if steps < 0 {
		steps = len(p.steps)
	}

	if steps > 0 && chance(r, 30) && !slices.Contains(volatileSeeds, p.seed) && !slices.Contains(defaultSeeds, p.seed) {
		p.App = drawApp(r, steps)
	}

	return p
}

func TestSomeSwarmSeedsRunApplications(t *testing.T) {
	t.Parallel()

	count := 0

	for seed := range uint64(1000) {
		if drawSwarmPlan(seed).App.Steps > 0 {
			count++
		}
	}

	if count < 70 || count > 130 {
		t.Errorf("%d of 1000 seeds have an application, want about a tenth", count)
	}
}

// An appPlan is what a seed of TestApplications stands for.
type appPlan struct{ plan }

func (p appPlan) String() string {
	return fmt.Sprintf("seed %d: store %s, %d nodes, %d shards, latency %v, passivation %t, %+v, steps %q",
		p.seed, p.release.storage, p.Nodes, p.Shards, p.Latency, p.Passivate, p.App, p.steps)
}

func drawAppPlan(seed uint64) appPlan {
	r := rand.New(rand.NewPCG(seed, 1<<41+1))
	p := plan{
		seed: seed, release: release{version: 1, storage: pick(r, embedded, embedded, embedded, shared), automatic: true},
		Defaults: true, Level: node.DurabilitySync, Mirrors: true, MirrorAll: true, Checkpoint: true,
		Nodes: pick(r, 1, 1, 1, 1, 1, 1, 2, 2, 2, 3), Shards: pick[uint32](r, 2, 3), Passivate: chance(r, 40),
		Latency: pick(r, 0, time.Millisecond, 10*time.Millisecond), Backups: backupSettings{Keep: node.DefaultBackupKeep},
	}
	brief := slices.DeleteFunc(faults(), func(f fault) bool { return strings.HasPrefix(f.name, "long ") })

	for range pick(r, 1, 1, 1, 1, 2) {
		s := step{action: drawAction(r, appOperations(), p.setup)}
		if chance(r, 70) {
			s.fault = drawFault(r, brief)
		}

		p.steps = append(p.steps, s)
	}

	p.App = drawApp(r, len(p.steps))
	p.App.Alone, p.App.Skewed = true, chance(r, 30)

	return appPlan{p}
}

// TestApplications runs generated programs with failing handlers through crashes and deploys, and compares them with a model in which
// each turn is a transaction.
func TestApplications(t *testing.T) {
	for _, seed := range chosenSeeds(applicationSeeds) {
		p := drawAppPlan(seed)
		if !strings.Contains(p.String(), *only) {
			continue
		}

		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			cryptotest.SetGlobalRandom(t, seed)
			synctest.Test(t, func(t *testing.T) { simulateApplication(t, p) })
		})
	}
}

func simulateApplication(t *testing.T, p appPlan) {
	t.Helper()

	w := newWorld(t, p.plan)
	w.blocks = &blockCensus{}

	if p.App.Skewed {
		w.adjust = func(m *machine, _ *run, _ *node.Config) {
			m.skew.Store(int64(crc32.ChecksumIEEE(fmt.Append(nil, p.seed, m)))%int64(2*maxAppSkew) - int64(maxAppSkew))
		}
	}

	defer func() {
		w.report(p, "applications")
		w.cluster.Kill(w.cluster.Nodes()...) // cheaper than their drains
	}()

	w.form()
	w.startApplication(w.clients.begin(t.Context()))
	w.sleep(time.Second)

	for i, s := range p.steps {
		w.rand = rand.New(rand.NewPCG(p.seed, uint64(i+1)))
		w.perform(s)
		w.auditApplication(i)
	}
}

// startApplication starts the client that submits programs.
func (w *world) startApplication(ctx context.Context) {
	m := w.model
	if m == nil {
		return
	}

	g := &generator{model: m, rand: rand.New(rand.NewPCG(w.plan.seed, 400))}
	floodAt, submitted := 1+g.rand.IntN(8), 0

	w.clients.repeat(ctx, g.rand, true, func(int) {
		submitted++

		switch {
		case m.retired.Load() || submitted > maxPrograms*m.Steps:
		case submitted == floodAt && m.Flood != noFlood:
			w.submit(ctx, g.flood(), true)
		default:
			w.submit(ctx, g.program(), chance(g.rand, 50))
		}
	})

	if m.Flood != noFlood { // large dead letters block their process, and the cluster is not healthy until they are gone
		w.clients.run(func(ctx context.Context) {
			for clock.Pause(ctx, callTimeout) && !m.retired.Load() {
				w.collectLetters(ctx)
			}
		})
	}
}

// submit calls the first job of a program. With a request ID, it makes a second attempt after any error.
func (w *world) submit(ctx context.Context, j *job, withID bool) {
	attempt := func() error {
		var reply jobReply

		answered := w.model.calling(invocation{Job: j.id})
		err := w.through(ctx, func(ctx context.Context, n *node.Node) (err error) {
			if withID {
				reply, err = node.CallOnce[jobReply](ctx, n, fmt.Sprint("job", j.id), j.process, jobRequest{Job: j.id})
			} else {
				reply, err = node.Call[jobReply](ctx, n, j.process, jobRequest{Job: j.id})
			}

			return err
		})
		answered(reply, err)

		return err
	}

	if attempt() != nil && withID {
		attempt()
	}
}

func ofApplication(l admin.DeadLetter) bool { return strings.HasPrefix(l.Process, "wallet") }

// throughAdmin makes admin requests on any node.
func (w *world) throughAdmin(ctx context.Context, request func(context.Context, *admin.Client) error) error {
	runs := *w.running.Load()
	if len(runs) == 0 {
		return errNoNode
	}

	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	return request(ctx, runs[rand.IntN(len(runs))].Admin())
}

// collectLetters passes the application's dead letters to the model, and discards them.
func (w *world) collectLetters(ctx context.Context) error {
	return w.throughAdmin(ctx, func(ctx context.Context, c *admin.Client) error {
		list, err := c.DeadLetters(ctx, "")
		ids := map[string][]string{}

		for _, l := range list.Letters {
			if ofApplication(l) {
				w.model.noteLetter(l)
				ids[l.Process] = append(ids[l.Process], l.ID)
			}
		}

		for _, process := range w.model.processes {
			if err == nil && len(ids[process]) > 0 {
				_, err = c.ResolveDeadLetters(ctx, admin.DiscardDeadLetters, admin.DeadLetterRequest{Process: process, IDs: ids[process]})
			}
		}

		return errors.Join(err, unless(len(list.Errors) == 0, "the listing of dead letters has the errors %q", list.Errors))
	})
}

// auditApplication waits until the programs have ended as the model demands. The argument is the index of the step that has ended.
func (w *world) auditApplication(step int) {
	m := w.model
	if m == nil || step >= m.Steps {
		return
	}

	resume := w.pauseClients()
	defer resume()

	last := step == m.Steps-1

	w.await("the application to agree with its model", func() error {
		for turns, began := 0, time.Now(); turns != m.turns() && time.Since(began) < maxDelay; w.sleep(4 * appRetry.Delay) {
			turns = m.turns()
		}

		return w.aside(4*callTimeout, func(ctx context.Context) error { return w.compareApplication(ctx, last && m.Patient) })
	})

	m.retired.Store(last)
}

func (w *world) compareApplication(ctx context.Context, patient bool) error {
	m := w.model
	turns := m.turns()

	if err := w.collectLetters(ctx); err != nil {
		return err
	}

	s, err := w.readApplication(ctx)
	if err != nil {
		return err
	}

	postponed, err := m.reckon(s)
	if err != nil {
		return err
	}

	if patient && len(postponed) > 0 {
		return fmt.Errorf("lost work: by process, %v have used up their attempts and are no dead letters", postponed)
	}

	for _, process := range m.processes {
		if err := w.requireIdle(ctx, process, postponed[process]); err != nil {
			return err
		}
	}

	return unless(m.turns() == turns, "handlers still run")
}

func (w *world) readApplication(ctx context.Context) (appSnapshot, error) {
	s := appSnapshot{wallets: map[string]walletView{}}

	err := w.through(ctx, func(ctx context.Context, n *node.Node) (err error) {
		for _, process := range append(slices.Clone(w.model.processes), w.model.stillborn) {
			switch v, err := node.Call[walletView](ctx, n, process, readAll{}); {
			case err == nil:
				s.wallets[process] = v
			case !errors.Is(err, segue.ErrNotFound):
				return fmt.Errorf("read %s: %w", process, err)
			}
		}

		s.estate, err = node.Call[estate](ctx, n, estateAddress, readAll{})
		if errors.Is(err, segue.ErrNotFound) {
			return nil
		}

		return err
	})

	return s, err
}

// requireIdle returns an error unless a process has sent everything, and has only the timers of its postponed attempts.
func (w *world) requireIdle(ctx context.Context, process string, postponed int) error {
	address, err := segue.ParseAddress(process)
	if err != nil {
		return err
	}

	return w.throughAdmin(ctx, func(ctx context.Context, c *admin.Client) error {
		d, err := c.GetProcess(ctx, address)
		if err != nil && !errors.Is(err, segue.ErrNotFound) {
			return err
		}

		return unless(d.TimerCount == postponed && d.OutboxCount == 0 && d.DeadLetters == 0,
			"lost or stale work: %s has the timers %+v, the outbox %+v and %d dead letters, want only %d retries",
			process, d.Timers, d.Outbox, d.DeadLetters, postponed)
	})
}
