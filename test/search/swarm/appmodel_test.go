//go:build scenarios

package swarm_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
)

// A model has a transaction for each run of a handler. A state names the last transaction that has changed it, and each transaction
// its predecessor. The states therefore show which transactions have committed, even if a crash has discarded others.
type model struct {
	appFeatures

	journal   *journal
	processes []string
	stillborn string      // a process that gets only failing calls
	retired   atomic.Bool // the handlers do nothing any more

	mu         sync.Mutex
	jobs       []*job
	jobsAt     map[string][]*job // by process and serial
	executions []*execution      // by ID; the first stands for an absent process
	attempts   map[invocation][]*execution
	answers    []*callAnswer
	letters    map[string]admin.DeadLetter // by ID
	runs       []*run
}

// A modelState is a process as the model has it.
type modelState struct {
	balance int
	cells   map[string]int
	timers  map[string]modelTimer
}

type modelTimer struct {
	invocation

	due   time.Time
	order int // within the turn that has set it
	ticks int // that have committed
	last  int // the execution that has set it, or its latest tick
}

// A verdict is the outcome that the rules of turns demand.
type verdict string

const (
	undone    verdict = "undone"
	succeeded verdict = "succeeded"
	declined  verdict = "declined" // it commits with a declared error
)

// An execution is one run of a handler, and its transaction.
type execution struct {
	invocation

	id      int
	job     *job
	attempt int
	origin  int // the Cause of its nested calls
	now     time.Time
	node    string
	before  *execution

	// The handler owns these fields until [model.finish].
	after      modelState
	started    []*job // messages and timers
	ends       bool
	pushedBack bool // its error is that of a full queue

	verdict  verdict
	err      error
	returned bool
}

func (x *execution) String() string {
	return fmt.Sprintf("execution %d (attempt %d of %v, on %s)", x.id, x.attempt, x.job, x.node)
}

// A callAnswer is what a client or a handler was told.
type callAnswer struct {
	invocation

	execution int
	err       error
}

func newModel(j *journal, f appFeatures) *model {
	empty := modelState{cells: map[string]int{}, timers: map[string]modelTimer{}}
	m := &model{
		appFeatures: f, journal: j, stillborn: walletName(0) + "/stillborn",
		jobsAt: map[string][]*job{}, attempts: map[invocation][]*execution{}, letters: map[string]admin.DeadLetter{},
		executions: []*execution{{job: &job{}, verdict: succeeded, after: empty}},
	}

	for i := range 2 * len(f.Kinds) {
		m.processes = append(m.processes, fmt.Sprint(walletName(i%len(f.Kinds)), "/", i))
	}

	return m
}

func (m *model) declares(process string) bool {
	return m.Kinds[max(slices.Index(m.processes, process), 0)%len(m.Kinds)].Declares
}

func (m *model) register(j *job) *job {
	m.mu.Lock()
	defer m.mu.Unlock()

	j.id, j.serial = len(m.jobs), len(m.jobsAt[j.process])
	m.jobs, m.jobsAt[j.process] = append(m.jobs, j), append(m.jobsAt[j.process], j)

	return j
}

func (m *model) noteRun(r *run) {
	m.mu.Lock()
	defer m.mu.Unlock()

	m.runs = append(m.runs, r)
}

func (m *model) turns() int {
	m.mu.Lock()
	defer m.mu.Unlock()

	return len(m.executions)
}

// begin opens the transaction of a turn, and checks what its handler finds.
func (m *model) begin(inv invocation, now time.Time, r *run, found walletView) *execution {
	m.mu.Lock()
	defer m.mu.Unlock()

	before := m.executions[found.Last]
	x := &execution{
		invocation: inv, id: len(m.executions), job: m.jobs[inv.Job], attempt: len(m.attempts[inv]) + 1, origin: inv.Cause,
		now: now, node: r.name, before: before, verdict: undone,
		after: modelState{before.after.balance, maps.Clone(before.after.cells), maps.Clone(before.after.timers)},
	}

	if err := errors.Join(m.compare(found), m.checkCause(x), m.fire(x)); err != nil && !r.killed.Load() {
		m.journal.violatef("turn", "at %v: %v", x, err)
	}

	m.executions, m.attempts[inv] = append(m.executions, x), append(m.attempts[inv], x)
	m.journal.tracef("%v begins after %d, caused by %d", x, before.id, inv.Cause)

	return x
}

func (m *model) finish(x *execution, v verdict, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()

	x.verdict, x.err = v, err
	x.returned = true
	m.journal.tracef("execution %d is %s, ends %t: %v", x.id, v, x.ends, err)
}

// tracef adds a line to the full log only.
func (j *journal) tracef(format string, args ...any) {
	if !*tell && *logDir == "" {
		return
	}

	j.mu.Lock()
	defer j.mu.Unlock()

	fmt.Fprintf(&j.log, "%9s %s\n", j.clock(time.Now()), fmt.Sprintf(format, args...))
}

// compare requires that a state is exactly the result of a transaction that commits.
func (m *model) compare(v walletView) error {
	switch x := m.executions[v.Last]; {
	case x.verdict == undone:
		return fmt.Errorf("partial turn: the state has changes of %v, which failed", x)
	case x.ends:
		return fmt.Errorf("partial turn: the state has outlasted the End of %v", x)
	case v.Flaw != "":
		return fmt.Errorf("wrong state: %s", v.Flaw)
	case v.Balance != x.after.balance || !maps.Equal(v.Cells, x.after.cells):
		return fmt.Errorf("wrong state: it is %+v, want the balance %d and the cells %v", v, x.after.balance, x.after.cells)
	}

	return nil
}

func (m *model) checkCause(x *execution) error {
	cause := m.executions[x.Cause]

	return unless(cause.verdict != undone, "partial turn: it stems from %v, which failed", cause)
}

// fire checks that the timer of an execution is set and due, and advances it in the transaction.
func (m *model) fire(x *execution) error {
	if x.job.timer == "" {
		return nil
	}

	t := x.after.timers[x.job.timer]
	if t.invocation != x.invocation {
		return errors.New("stale timer: it has fired before, or was canceled or replaced")
	}

	delete(x.after.timers, x.job.timer)

	for name, other := range x.after.timers {
		if other.Cause == t.Cause && other.due.Equal(t.due) && other.order < t.order && len(m.attempts[other.invocation]) == 0 {
			return fmt.Errorf("timer order: %s has the same deadline, and was set earlier", name)
		}
	}

	if x.job.via == byTick {
		x.origin = t.last
		x.after.timers[x.job.timer] = modelTimer{t.invocation, t.due.Add(x.job.delay), t.order, t.ticks + 1, x.id}
	}

	return unless(!x.now.Before(t.due), "early timer: its deadline is %v after Turn.Now", t.due.Sub(x.now))
}

// calling records a call, whose outcome is unknown until it is answered.
func (m *model) calling(inv invocation) (answered func(jobReply, error)) {
	m.mu.Lock()
	defer m.mu.Unlock()

	a := &callAnswer{invocation: inv, err: segue.ErrOutcomeUnknown}
	m.answers = append(m.answers, a)

	return func(reply jobReply, err error) {
		m.mu.Lock()
		defer m.mu.Unlock()

		a.execution, a.err = reply.Execution, err
		m.journal.tracef("the call of job %d is answered by execution %d: %v", inv.Job, reply.Execution, err)
	}
}

func (m *model) noteLetter(l admin.DeadLetter) {
	m.mu.Lock()
	defer m.mu.Unlock()

	m.letters[l.ID] = l
	m.journal.tracef("dead letter %+v", l)
}

// An appSnapshot is the state of the application while no handler runs.
type appSnapshot struct {
	wallets map[string]walletView // those that exist
	estate  estate
}

// A reckoning compares a snapshot with the model.
type reckoning struct {
	*model
	appSnapshot

	committed []*execution // by ID
	effects   map[invocation][]*execution
	dead      map[*job]int
}

// reckon returns the first difference between a snapshot and the model. Otherwise it returns the number of messages and timers, by
// process, that have used up their attempts and are no dead letters yet, as after a trial.
func (m *model) reckon(s appSnapshot) (postponed map[string]int, _ error) {
	m.mu.Lock()
	defer m.mu.Unlock()

	r := reckoning{model: m, appSnapshot: s, effects: map[invocation][]*execution{}, dead: map[*job]int{}}

	for _, check := range []func() error{r.traceHistories, r.checkEffects, r.checkAnswers, r.checkLetters} {
		if err := check(); err != nil {
			return nil, err
		}
	}

	return r.checkAccepted()
}

// traceHistories finds the transactions that have committed.
func (r *reckoning) traceHistories() error {
	var heads []int

	for _, process := range slices.Sorted(maps.Keys(r.wallets)) {
		v := r.wallets[process]
		if err := r.compare(v); err != nil {
			return fmt.Errorf("%s: %w", process, err)
		}

		byFailure := func(x *execution) bool {
			return x.job.process == process && x.job.via == byMessage && x.verdict == undone
		}
		if v.Last == 0 && !slices.ContainsFunc(r.executions, byFailure) {
			return fmt.Errorf("partial turn: a failed call has created %s", process)
		}

		heads = append(heads, v.Last)
	}

	for _, b := range r.estate.Bequests {
		heads = append(heads, b.Execution)
	}

	for _, head := range heads {
		for x := r.executions[head]; x.id != 0; x = x.before {
			r.committed = append(r.committed, x)
		}
	}

	slices.SortFunc(r.committed, func(a, b *execution) int { return a.id - b.id })

	for _, x := range r.committed {
		r.effects[x.invocation] = append(r.effects[x.invocation], x)
	}

	return nil
}

// checkEffects requires that whatever took effect had a cause that took effect, and did so once.
func (r *reckoning) checkEffects() error {
	for _, x := range r.committed {
		cause, same := r.executions[x.Cause], r.effects[x.invocation]

		if x.verdict == undone {
			return fmt.Errorf("partial turn: %v took effect, although it failed", x)
		}

		if !x.job.via.isCall() && !slices.Contains(r.effects[cause.invocation], cause) {
			return fmt.Errorf("partial turn: %v took effect, but not its cause, %v", x, cause)
		}

		if x == same[0] || x.job.via == byTick || x.job.inTick {
			continue
		}

		if forgotten := x.job.via == byHandler && x.now.Sub(same[0].now) >= handoff.IDRetention; !forgotten {
			return fmt.Errorf("doubled turn: %v took effect after %v", x, same[0])
		}
	}

	return nil
}

// checkAnswers requires that each answer to a call tells the truth about its effect.
func (r *reckoning) checkAnswers() error {
	possible := map[invocation]bool{} // some answer allows an effect

	for _, a := range r.answers {
		j, effects := r.jobs[a.Job], r.effects[a.invocation]
		truthful := true

		switch {
		case a.err == nil:
			truthful = slices.ContainsFunc(effects, func(x *execution) bool { return x.id == a.execution && x.verdict == succeeded })
		case errors.Is(a.err, errDeclined) && r.declares(j.process):
			truthful = slices.ContainsFunc(effects, func(x *execution) bool { return x.verdict == declined })
		case errors.Is(a.err, segue.ErrApplied):
			truthful = len(effects) > 0
		case errors.Is(a.err, segue.ErrHandler):
			if !slices.ContainsFunc(r.attempts[a.invocation], func(x *execution) bool { return x.err != nil && !temporary(x.err) }) {
				return fmt.Errorf("wrong answer: %v had no permanent error, but its caller got: %w", j, a.err)
			}

			continue
		case !uncertain(a.err):
			continue
		}

		if !truthful {
			return fmt.Errorf("lost turn: %v has the effects %v, but its caller got execution %d and the error %q",
				j, effects, a.execution, fmt.Sprint(a.err))
		}

		possible[a.invocation] = true
	}

	for _, a := range r.answers {
		if effects := r.effects[a.invocation]; len(effects) > 0 && !possible[a.invocation] {
			return fmt.Errorf("wrong answer: %v took effect, but its caller got: %w", effects[0], a.err)
		}
	}

	return nil
}

func temporary(err error) bool {
	return errors.Is(err, segue.ErrMailboxFull) || errors.Is(err, segue.ErrStartFailed)
}

// uncertain reports whether an error says that the call may have taken effect.
func uncertain(err error) bool {
	return slices.ContainsFunc([]error{segue.ErrOutcomeUnknown, segue.ErrDeadline, segue.ErrStorage, context.Canceled, errKilled},
		func(target error) bool { return errors.Is(err, target) })
}

// failures counts the attempts that the retry policy may count. A full queue counts only in a cycle.
func (r *reckoning) failures(inv invocation) (count int) {
	for _, x := range r.attempts[inv] {
		if x.verdict == undone && (!x.returned || !x.pushedBack || r.Flood.cyclic()) {
			count++
		}
	}

	return count
}

// checkLetters requires a reason for each dead letter.
func (r *reckoning) checkLetters() error {
	kills := len(slices.DeleteFunc(slices.Clone(r.runs), func(r *run) bool { return !r.killed.Load() }))

	for _, id := range slices.Sorted(maps.Keys(r.letters)) {
		l, failures := r.letters[id], 0

		serial := serialOf(l.Bytes)
		if l.Message != jobMessage || serial < 0 || serial >= len(r.jobsAt[l.To]) {
			return fmt.Errorf("needless dead letter: no job has sent %+v", l)
		}

		j := r.jobsAt[l.To][serial]
		r.dead[j]++

		for inv := range r.attempts {
			if inv.Job == j.id {
				failures = max(failures, r.failures(inv))
			}
		}

		ended := slices.ContainsFunc(r.committed, func(x *execution) bool { return x.ends && x.job.process == j.process })

		switch {
		case kills >= 2 && strings.Contains(l.Reason, "crashed"):
		case l.Process == j.process && failures >= appRetry.Attempts:
		case l.Process == j.process && failures > 0 && ended && j.via == byMessage && strings.Contains(l.Reason, "ended"):
		default:
			return fmt.Errorf("needless dead letter: %v has failed %d times: %+v", j, failures, l)
		}
	}

	return nil
}

// checkAccepted requires that each message and timer of a committed turn took effect or is a dead letter, and that no money is missing.
func (r *reckoning) checkAccepted() (postponed map[string]int, _ error) {
	var removed []*job // timers without an effect that were canceled, replaced or ended

	postponed, money := map[string]int{}, 0

	for _, x := range r.committed {
		for _, j := range x.started {
			inv := invocation{j.id, x.id}
			set := r.executions[r.wallets[j.process].Last].after.timers[j.timer].invocation == inv

			switch {
			case j.via == byTick && !set:
				delete(r.dead, j) // any tick may have become one
			case j.via != byTick && len(r.effects[inv]) > 0:
			case j.via == byTimer && !set:
				removed = append(removed, j)
			case j.via != byTick && r.dead[j] > 0:
				r.dead[j]--
				money += j.amount
			case j.via != byTick && r.failures(inv) >= appRetry.Attempts:
				postponed[j.process]++
				money += j.amount
			default:
				return nil, fmt.Errorf("lost work: %v of %v is unfinished after %d attempts, and no dead letter",
					j, x, len(r.attempts[inv]))
			}
		}
	}

	for _, j := range removed {
		r.dead[j]--
	}

	for j, count := range r.dead {
		if count > 0 {
			return nil, fmt.Errorf("doubled turn: %v is a dead letter, although it took effect or was never accepted", j)
		}
	}

	for _, v := range r.wallets {
		money += v.Balance
	}

	for _, b := range r.estate.Bequests {
		money += b.Balance
	}

	return postponed, unless(money == 0, "money: wallets, estate and dead letters add up to %d, want 0", money)
}
