//go:build scenarios

package swarm_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node"
)

// The bounds count from the onset of the latest fault, and hold while the machine stays sick.
const (
	serveWithin  = 20 * time.Second // less than a fence takes
	mirrorWithin = 60 * time.Second

	probeTimeout = 8 * time.Second // a slow answer is an answer
)

// restartBounds makes the bounds count from some time after now.
func (w *sickWorld) restartBounds(after time.Duration) { w.graceFrom.Store(new(time.Now().Add(after))) }

func (w *sickWorld) overdue(since time.Time, bound time.Duration) bool {
	return time.Since(since) > bound && time.Since(*w.graceFrom.Load()) > bound
}

// healthyRuns returns the nodes of the healthy machines, in random order.
func (w *sickWorld) healthyRuns() []*run {
	runs := slices.DeleteFunc(slices.Clone(*w.running.Load()), func(r *run) bool { return w.sick(r.name) })
	rand.Shuffle(len(runs), func(i, j int) { runs[i], runs[j] = runs[j], runs[i] })

	return runs
}

// consultHealthy returns a healthy machine's node that follows a leader, and its status.
func (w *sickWorld) consultHealthy(ctx context.Context) (*admin.Client, admin.Status, error) {
	for _, r := range w.healthyRuns() {
		if s, err := r.Admin().Status(ctx); err == nil && !s.Stale && s.Health != admin.Forming {
			return r.Admin(), s, nil
		}
	}

	return nil, admin.Status{}, errors.New("no healthy node sees a leader")
}

// probe writes to an account through a healthy machine, which is a ready one if possible.
func (w *sickWorld) probe(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	runs := w.healthyRuns()
	if len(runs) == 0 {
		return errNoNode
	}

	r := runs[max(0, slices.IndexFunc(runs, func(r *run) bool { return r.Ready(ctx) == nil }))]
	m := post{ID: fmt.Sprint("probe", address, "@", time.Since(w.journal.began), "-", rand.Uint32())}

	if _, err := node.Call[struct{}](ctx, r.Node.Node, address, m); err != nil {
		return fmt.Errorf("through %s: %w", r.name, err)
	}

	if r.killed.Load() {
		return errKilled
	}

	w.oracle.acknowledged(address, m.ID)

	return nil
}

// requireService repeats a probe until it succeeds, or the account has been out of service for too long.
func (w *sickWorld) requireService(ctx context.Context, address string, since time.Time) {
	for {
		err := w.probe(ctx, address)
		if err == nil || ctx.Err() != nil {
			return
		}

		if w.overdue(since, serveWithin) {
			w.violatef("outage", "at %s, %s of shard %d has taken no write for over %v: %v",
				w.journal.clock(time.Now()), address, w.oracle.shard(address), serveWithin, err)

			return
		}

		clock.Pause(ctx, time.Second)
	}
}

// watchService follows up each busy account that has had no write for a while.
func (w *sickWorld) watchService() {
	const quiet = 6 * time.Second

	w.restartBounds(0)

	for _, address := range w.clients.accounts {
		w.clients.run(func(ctx context.Context) {
			for clock.Pause(ctx, time.Second) {
				if last := w.oracle.lastWrite(address); time.Since(last) > quiet {
					w.requireService(ctx, address, last)
				}
			}
		})
	}
}

// requireAllServed writes to every account, including the idle ones.
func (w *sickWorld) requireAllServed(ctx context.Context) {
	var group sync.WaitGroup
	defer group.Wait()

	// The first attempt may meet a short outage that is not the fault's first.
	since := time.Now().Add(probeTimeout - serveWithin)

	for _, address := range slices.Concat(w.clients.accounts, w.clients.sleepers) {
		group.Go(func() { w.requireService(ctx, address, since) })
	}
}

// mirrored returns an error unless every shard has an owner and a mirror that run, and that do not fail together.
func (w *sickWorld) mirrored(ctx context.Context) error {
	c, s, err := w.consultHealthy(ctx)
	if err != nil {
		return err
	}

	owners, err := c.Owners(ctx, admin.OwnerFilter{})
	runs := func(name string) bool {
		return slices.ContainsFunc(*w.running.Load(), func(r *run) bool { return r.Name().String() == name })
	}

	for _, o := range owners {
		if !runs(o.Owner) || !runs(o.Mirror) || w.domainOf(o.Owner) == w.domainOf(o.Mirror) {
			return fmt.Errorf("shard %d is %s, with the owner %q and the mirror %q (assigned: %q); %q",
				o.Shard, o.State, o.Owner, o.Mirror, o.AssignedMirror, s.Reasons)
		}
	}

	return errors.Join(err, unless(len(owners) == int(w.drawn.Shards), "%d shards are listed", len(owners)))
}

// domainOf returns the largest domain of a node whose failure the cluster must survive.
func (w *sickWorld) domainOf(name string) site { return w.campus.domain(w.campus.siteOf(hostOf(name))) }

// votesSpread returns an error if one host or zone has so many votes that the others lack a majority.
func (w *sickWorld) votesSpread(ctx context.Context) error {
	if w.Layout.Hosts == 0 {
		return nil
	}

	c, _, err := w.consultHealthy(ctx)
	if err != nil {
		return err
	}

	members, err := c.Members(ctx)
	voters := slices.DeleteFunc(members, func(m admin.Member) bool { return m.Raft != admin.RaftVoter && m.Raft != admin.RaftLeader })
	votes := map[site]int{}

	for _, m := range voters {
		domain := w.domainOf(m.Node)
		votes[domain]++

		if 2*votes[domain] >= len(voters) {
			return fmt.Errorf("%v has %d of %d votes", domain, votes[domain], len(voters))
		}
	}

	return err
}

func (w *sickWorld) requireMirrors(ctx context.Context) {
	for since := time.Now().Add(serveWithin - mirrorWithin); ; {
		attempt, cancel := context.WithTimeout(ctx, probeTimeout)
		err := w.mirrored(attempt)

		cancel()

		if err == nil || !clock.Pause(ctx, time.Second) {
			return
		}

		if w.overdue(since, mirrorWithin) {
			w.violatef("no mirror", "at %s, over %v after the latest fault: %v", w.journal.clock(time.Now()), mirrorWithin, err)

			return
		}
	}
}

// afterRecovery calls next once everything is served and mirrored. The deploy goes on meanwhile.
func (w *sickWorld) afterRecovery(next func()) {
	done := make(chan struct{})

	w.clients.run(func(ctx context.Context) {
		defer close(done)

		w.requireAllServed(ctx)
		w.requireMirrors(ctx)
	})

	var poll func()

	poll = func() {
		select {
		case <-done:
			w.notef("everything is served and mirrored")
			next()
		default:
			w.after(4*tickTime, poll)
		}
	}
	poll()
}

// inspect returns the status, and judges the losses and events since the last call.
func (w *sickWorld) inspect() (s admin.Status, err error) {
	var (
		losses []admin.Loss
		events []admin.Event
	)

	err = w.aside(callTimeout, func(ctx context.Context) error {
		c, status, err := w.consultHealthy(ctx)
		s = status
		if err != nil || s.Index <= w.inspected {
			return err
		}

		losses, err = c.Losses(ctx)
		if err != nil {
			return err
		}

		return c.Events(ctx, admin.EventFilter{Types: judgedEvents}, func(e admin.Event) error {
			events = append(events, e)

			return nil
		})
	})
	if err != nil {
		return s, err
	}

	w.inspected, w.leader = max(w.inspected, s.Index), hostOf(s.Leader)

	seen := w.lastEvent

	for _, e := range slices.DeleteFunc(events, func(e admin.Event) bool { return e.Index <= seen }) {
		w.lastEvent = max(w.lastEvent, e.Index)
		w.judgeEvent(e)
	}

	w.oracle.reported(losses, w.step.began)

	if w.drawn.trouble != allCrash || w.Defaults { // otherwise the record of a loss may follow its discovery
		w.oracle.judge()
	}

	return s, nil
}

// hostOf returns the machine in the name of a node.
func hostOf(name string) string {
	_, host, _ := strings.Cut(name, "@")

	return host
}

var judgedEvents = []string{"member.suspended", "member.given_up", "shard.taken_over", "shard.unmirrored", "leader.elected", "rollout.phase"}

func (w *sickWorld) judgeEvent(e admin.Event) {
	at := w.journal.clock(e.Time)
	name := hostOf(e.Node)
	left, deleted := w.departed[name]
	healthy := !w.sick(name) && (!deleted || e.Time.Before(left)) && w.drawn.trouble != allCrash

	w.notef("  at %s: %s", at, e.Text)

	switch e.Type {
	case "member.suspended", "member.given_up":
		if healthy && (w.drawn.trouble != allSlow || e.Type == "member.given_up") {
			w.violatef("healthy machine", "at %s: %s", at, e.Text)
		}
	case "shard.taken_over":
		if w.drawn.trouble == allJitter {
			w.violatef("needless failover", "at %s: %s", at, e.Text)
		}

		for _, shard := range e.Shards {
			w.failovers[shard]++
			if w.failovers[shard] > 1 && w.drawn.trouble == allSlow {
				w.violatef("failover chain", "at %s, shard %d fails over again", at, shard)
			}
		}
	}
}

// awaitFaults lets the faults run their course.
func (w *sickWorld) awaitFaults() {
	for len(w.agenda) > 0 {
		w.sleep(time.Second)
		w.inspect()
	}
}

// auditPromise requires that the cluster has recovered, and compares all state with what the clients were told.
func (w *sickWorld) auditPromise() {
	if w.drawn.dies && chance(w.rand, 15) { // the fence must do no harm either
		w.restClients(time.Until(w.graceFrom.Load().Add(cluster.DefaultFenceAfter + 5*time.Second)))
		w.awaitFaults()
	}

	w.afterRecovery(func() {})
	w.awaitFaults()

	resume := w.pauseClients()
	defer resume()

	w.watchStatus("all state, messages and timers", func(admin.Status) error {
		return errors.Join(w.allReady(w.machines), w.readEverything(), w.oracle.unfinished())
	})
	w.watchStatus("the last events", func(admin.Status) error { return nil })
	w.auditAsyncBound()
	w.oracle.judge()
}

// auditAsyncBound requires that the lost writes of each witness span at most the bound, however slow the disks were.
// Other accounts have entries whose times are unknown.
func (w *sickWorld) auditAsyncBound() {
	w.oracle.mu.Lock()
	defer w.oracle.mu.Unlock()

	lost := map[string][]time.Time{}
	for _, d := range w.oracle.doubts {
		lost[d.addresses[0]] = append(lost[d.addresses[0]], d.written)
	}

	for _, address := range w.witnesses {
		if times := slices.SortedFunc(slices.Values(lost[address]), time.Time.Compare); len(times) > 0 {
			if span := times[len(times)-1].Sub(times[0]); span > node.DefaultAsyncBound+4*w.Latency {
				w.violatef("async bound", "%s has lost the writes of %v, from %s on", address, span, w.journal.clock(times[0]))
			}
		}
	}
}
