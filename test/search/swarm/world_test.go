//go:build scenarios

package swarm_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
	"github.com/segue-cluster/segue/internal/text/wiretext"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store/memstore"
)

const (
	tickTime    = 50 * time.Millisecond
	slowLatency = 50 * time.Millisecond
	maxPoll     = time.Second
	patience    = 90 * time.Second // for anything, once the faults have healed
)

// A world is one simulated cluster with its operator. Only the test's goroutine changes it;
// clients and nodes use the fields that are safe for concurrent use.
type world struct {
	setup

	t       *testing.T
	plan    plan
	cluster *seguetest.Cluster
	rand    *rand.Rand // for the decisions of the current step
	jitter  *rand.Rand // for decisions whose number depends on timing

	machines    []*machine
	consulted   *machine // has answered the latest request with the progress of a rehearsal
	provisioned int
	releases    int
	database    *memstore.Disk
	agenda      []event
	step        progress
	interrupted []string // the key of a plain account, once for each kill that closely followed its activation hook

	adjust    func(*machine, *run, *node.Config) // changes the settings of every node; may be nil
	triggered chan func()                        // faults that a trigger has fired and that have yet to run; may be nil

	lastVolatile time.Time // when a node without a store last ran
	lastCompany  time.Time // when there was last a second machine, which could hold a mirror

	campus   *campus
	spread   *spreadOracle
	journal  *journal
	oracle   *oracle
	model    *model // of the generated application; nil without one
	clients  clients
	audience audience
	alarms   alarms
	shelves  shelves
	blocks   *blockCensus
	carts    cartTable
	running  atomic.Pointer[[]*run]
	slow     atomic.Pointer[netip.Addr] // the machine whose links have slowLatency
	victim   atomic.Pointer[site]       // the sick host or zone of TestSickMachine
	unjammed atomic.Bool                // the abandoned handler of resetHungProcess may return
	barred   sync.Map                   // the serials of the automatic releases that may run nothing
	deadly   atomic.Bool                // activating deadlyKey crashes a node
}

// progress describes the current step.
type progress struct {
	began     time.Time
	fault     *fault // nil once it is scheduled
	disturbed bool   // it has a fault or a mistake
	baking    bool   // a rollout with a bake has not been finalized
	unserved  bool   // all approved nodes were deleted
	kills     int    // of nodes, for any reason
	crashes   int    // caused by application code
}

// An event is the beginning or end of a fault.
type event struct {
	at  time.Time
	run func()
}

func newWorld(t *testing.T, p plan) *world {
	t.Helper()

	w := &world{
		setup: p.setup, t: t, plan: p, cluster: seguetest.New(t), database: newDatabase(),
		rand: rand.New(rand.NewPCG(p.seed, 100)), jitter: rand.New(rand.NewPCG(p.seed, 101)),
		journal: &journal{began: time.Now()}, carts: cartTable{items: map[string]int{}},
	}
	w.oracle = newOracle(w.journal, p.Shards)
	w.oracle.protected = p.Defaults
	w.campus = newCampus(p.seed, p.Layout)
	w.spread = newSpreadOracle(w.journal, w.campus.siteOf)
	w.spread.bakesOnly = !w.Mirrors
	w.publish()

	if p.App.Steps > 0 {
		w.model = newModel(w.journal, p.App)
	}

	memnet.Of(w.cluster).Delay(func(from, to netip.Addr) time.Duration {
		switch slow := w.slow.Load(); {
		case from == to:
			return 0
		case slow != nil && (from == *slow || to == *slow):
			return slowLatency
		case w.campus.siteAt(from).sharesHost(w.campus.siteAt(to)):
			return p.Latency / localSpeedup
		}

		return p.Latency
	})

	return w
}

// form starts a new cluster of the current release.
func (w *world) form() { w.formWith(w.Nodes) }

func (w *world) formWith(nodes int) {
	if w.release.storage != shared {
		w.release.reuses = "" // a new cluster knows no earlier build
	}

	founders := w.provision(nodes, w.release)

	if nodes == 3 && !w.Grows {
		for _, m := range founders {
			m.expect = 3
		}
	} else {
		founders[0].expect = 1
	}

	w.settle()

	for _, m := range founders {
		m.expect = 0
	}
}

// publish tells the clients which nodes run.
func (w *world) publish() {
	var runs []*run

	for _, m := range w.machines {
		if m.run != nil {
			runs = append(runs, m.run)
		}
	}

	w.running.Store(&runs)
}

func (w *world) after(d time.Duration, run func()) {
	w.agenda = append(w.agenda, event{time.Now().Add(d), run})
	slices.SortStableFunc(w.agenda, func(a, b event) int { return a.at.Compare(b.at) })
}

// sleep lets time pass, during which faults strike and heal and nodes are restarted.
func (w *world) sleep(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		wait := min(tickTime, time.Until(end))
		if len(w.agenda) > 0 {
			wait = min(wait, time.Until(w.agenda[0].at))
		}

		select {
		case <-time.After(wait):
			synctest.Wait()
		case strike := <-w.triggered:
			synctest.Wait()
			strike()
		}

		for len(w.agenda) > 0 && !w.agenda[0].at.After(time.Now()) {
			due := w.agenda[0]
			w.agenda = w.agenda[1:]
			due.run()
		}

		w.supervise()
		w.noteTroubles()

		if w.journal.violated() {
			w.t.FailNow()
		}
	}
}

// await polls until check succeeds. It gives up when no fault has been active for a long time.
func (w *world) await(what string, check func() error) {
	deadline := time.Now().Add(patience)

	for poll := tickTime; ; poll = min(poll*3/2, maxPoll) {
		err := check()

		switch {
		case err == nil:
			return
		case len(w.agenda) > 0:
			deadline = time.Now().Add(patience)
		case time.Now().After(deadline):
			w.fatalf("stuck", "waited %v for %s: %v", patience, what, err)
		}

		w.sleep(poll)
	}
}

func (w *world) awaitHealed() {
	for len(w.agenda) > 0 {
		w.sleep(tickTime)
	}
}

// aside runs a blocking request while the world goes on.
func (w *world) aside(timeout time.Duration, request func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(w.t.Context(), timeout)
	defer cancel()

	done := make(chan error, 1)
	go func() { done <- request(ctx) }()

	for wait := time.Millisecond; len(done) == 0; wait = min(2*wait, tickTime) {
		w.sleep(wait)
	}

	return <-done
}

// ask sends an admin request to a node that follows a leader, and passes that node's status.
func (w *world) ask(request func(context.Context, *admin.Client, admin.Status) error) error {
	errs := []error{errors.New("no node sees a leader")}

	order := shuffled(w.jitter, w.machines)
	if slices.Contains(order, w.consulted) { // like the CLI; every other node would start a rehearsal of its own
		order = slices.Insert(without(order, w.consulted), 0, w.consulted)
	}

	w.consulted = nil

	for _, m := range order {
		if m.run == nil || m.run.stopping || m.isolated || m.misconfigure != nil {
			continue
		}

		client, answered := m.run.Admin(), false

		err := w.aside(30*time.Second, func(ctx context.Context) error {
			status, err := client.Status(ctx)
			if err != nil || status.Stale || status.Health == admin.Forming {
				return err
			}

			answered = true

			w.shelves.noteStatus(status.Backups)

			err = request(ctx, client, status)
			w.skipBackupWithoutRoom(ctx, client, &status, err)

			return err
		})
		if err != nil && strings.Contains(err.Error(), wiretext.WaitingForAnswers) {
			w.consulted = m
		}

		if answered {
			return err
		}

		errs = append(errs, err)
	}

	return errors.Join(errs...)
}

func (w *world) notef(format string, args ...any) { w.journal.notef(format, args...) }

func (w *world) violatef(rule, format string, args ...any) { w.journal.violatef(rule, format, args...) }

func (w *world) fatalf(rule, format string, args ...any) {
	w.violatef(rule, format, args...)
	w.t.FailNow()
}

// end stops the clients and reports the result. The cluster stops its nodes afterwards.
func (w *world) end() { w.report(w.plan, "swarm") }

// report stops the clients and reports the result of a seed. The target is the make target that runs the seed.
func (w *world) report(drawn fmt.Stringer, target string) {
	j := w.journal

	for _, r := range *w.running.Load() {
		r.killed.Store(true) // the final stop is not checked
	}

	w.clients.stop()

	if j.violated() {
		w.logEvents()
	}

	j.mu.Lock()
	defer j.mu.Unlock()

	if *tell {
		w.t.Logf("\n%s", &j.log)
	}

	if len(j.violations) == 0 && !w.t.Failed() {
		w.t.Logf("%v: %v simulated", drawn, time.Since(j.began).Round(time.Second))

		return
	}

	w.t.Errorf("%s\n%v\n%s\nto repeat: make %s SEED=%d SEEDS=1",
		strings.Join(j.violations[:min(len(j.violations), 5)], "\n"), drawn, strings.Join(j.notes, "\n"), target, w.plan.seed)

	if *logDir != "" {
		if err := os.WriteFile(filepath.Join(*logDir, fmt.Sprint(w.plan.seed, ".log")), j.log.Bytes(), 0o600); err != nil {
			w.t.Error(err)
		}
	}
}

// logEvents adds the cluster's history, as one node has it, to the log.
func (w *world) logEvents() {
	ctx, cancel := context.WithTimeout(w.t.Context(), callTimeout)
	defer cancel()

	if runs := *w.running.Load(); len(runs) > 0 {
		runs[0].Admin().Events(ctx, admin.EventFilter{}, func(e admin.Event) error {
			w.journal.mu.Lock()
			defer w.journal.mu.Unlock()

			_, err := fmt.Fprintf(&w.journal.log, "EVENT %d %s %s\n", e.Index, w.journal.clock(e.Time), e.Text)

			return err
		})
	}
}

// A journal collects what the operator did, the violations, and the nodes' logs.
type journal struct {
	began time.Time

	mu         sync.Mutex
	notes      []string
	violations []string
	log        bytes.Buffer
}

func (j *journal) clock(t time.Time) string { return fmt.Sprintf("%.3fs", t.Sub(j.began).Seconds()) }

func (j *journal) notef(format string, args ...any) {
	j.mu.Lock()
	defer j.mu.Unlock()

	note := fmt.Sprintf("%9s %s", j.clock(time.Now()), fmt.Sprintf(format, args...))
	j.notes = append(j.notes, note)
	j.log.WriteString(note + "\n")
}

func (j *journal) violatef(rule, format string, args ...any) {
	text := fmt.Sprintf("VIOLATION %s: %s", rule, fmt.Sprintf(format, args...))

	j.mu.Lock()
	defer j.mu.Unlock()

	j.violations = append(j.violations, text)
	fmt.Fprintf(&j.log, "%9s %s\n", j.clock(time.Now()), text)
}

func (j *journal) violated() bool {
	j.mu.Lock()
	defer j.mu.Unlock()

	return len(j.violations) > 0
}

// A runLog passes a node's log to the journal until the node is killed.
type runLog struct {
	journal *journal
	run     *run
}

func (l runLog) Write(line []byte) (int, error) {
	if l.run.killed.Load() {
		return len(line), nil
	}

	// The repair of a mismatch would hide its cause from every other rule.
	if bytes.Contains(line, []byte("copies of a shard differ")) {
		l.journal.violatef("equal copies", "%s", bytes.TrimSpace(line))
	}

	l.journal.mu.Lock()
	defer l.journal.mu.Unlock()

	return l.journal.log.Write(line)
}
