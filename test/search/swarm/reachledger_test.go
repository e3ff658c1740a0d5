//go:build scenarios

package swarm_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

// A ledger records the writes of a trip and checks the replies. No loss is accepted before the audit, so a process with
// acknowledged writes must never restart empty.
type ledger struct {
	mu      sync.Mutex
	tallies map[string]expectation
}

// An expectation holds the clients' knowledge of one process.
type expectation struct {
	acknowledged int
	attempts     int
	atRisk       bool   // a fault may have destroyed its last current copy
	damage       string // describes an observed loss or outdated state; empty if there was none
}

func (l *ledger) update(address string, change func(*expectation)) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.tallies == nil {
		l.tallies = map[string]expectation{}
	}

	e := l.tallies[address]
	change(&e)
	l.tallies[address] = e
}

func (l *ledger) snapshot() map[string]expectation {
	l.mu.Lock()
	defer l.mu.Unlock()

	return maps.Clone(l.tallies)
}

func (l *ledger) addresses() []string { return slices.Sorted(maps.Keys(l.snapshot())) }

func (l *ledger) risk(addresses ...string) {
	for _, address := range addresses {
		l.update(address, func(e *expectation) { e.atRisk = true })
	}
}

// riskVolatile allows the loss of those processes that no store protects.
func (x *trip) riskVolatile(addresses ...string) {
	for _, address := range addresses {
		if !x.durable() || address == volatile {
			x.ledger.risk(address)
		}
	}
}

// send calls a process through any host. A killed node's answer does not count.
func (x *trip) send(ctx context.Context, address string, message any, timeout time.Duration) (int, error) {
	runs := slices.DeleteFunc(slices.Clone(*x.running.Load()), func(r *run) bool { return r.release == keeperRelease })
	if len(runs) == 0 {
		return 0, errNoNode
	}

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	r := runs[rand.IntN(len(runs))]

	n, err := node.Call[int](ctx, r.Node.Node, address, message)
	if r.killed.Load() {
		return 0, errKilled
	}

	return n, err
}

// use increments or reads a process, and checks the reply against the ledger. It returns an error if the call failed for a
// reason other than a lost or missing process.
func (x *trip) use(ctx context.Context, address string, writes bool) error {
	var (
		message     any = readAll{}
		added, want int
	)

	if writes {
		message, added = increment{}, 1
	}

	x.ledger.update(address, func(e *expectation) {
		want = e.acknowledged
		e.attempts += added
	})

	got, err := x.send(ctx, address, message, time.Second)
	if errors.Is(err, segue.ErrPoisoned) && address == subject && x.route.condition == poisoned {
		got, err = x.inspect(ctx, address)
	}

	refused := errors.Is(err, segue.ErrProcessLost)
	if err != nil && !refused && !errors.Is(err, segue.ErrNotFound) {
		return fmt.Errorf("%s: %w", address, err)
	}

	x.ledger.update(address, func(e *expectation) {
		switch {
		case refused:
			e.damage = "is refused as lost"
		case got <= added && want > 0:
			x.violatef("empty process", "%s had %d writes, and no loss was accepted", address, want)
		case got > e.attempts:
			x.violatef("doubled write", "%s has %d writes of %d", address, got, e.attempts)
		case got < want+added:
			e.damage = fmt.Sprintf("has %d of %d writes", got, want+added)
		}

		e.acknowledged = max(e.acknowledged, got)
	})

	return nil
}

// inspect reads the state that a poisoned process keeps for an operator.
func (x *trip) inspect(ctx context.Context, address string) (int, error) {
	var state struct {
		N int `json:"N"`
	}

	process, _ := segue.ParseAddress(address)

	runs := *x.running.Load()
	if len(runs) == 0 {
		return 0, errNoNode
	}

	detail, err := runs[len(runs)-1].Admin().GetProcess(ctx, process)
	if err == nil {
		err = json.Unmarshal(detail.State, &state)
	}

	return state.N, err
}

func (x *trip) useAll(addresses []string, writes bool) []error {
	errs := make([]error, len(addresses))

	x.aside(callTimeout, func(ctx context.Context) error {
		var group sync.WaitGroup
		defer group.Wait()

		for i, address := range addresses {
			group.Go(func() { errs[i] = x.use(ctx, address, writes) })
		}

		return nil
	})

	return errs
}

func (x *trip) write(addresses ...string) {
	x.await("writes", func() error { return errors.Join(x.useAll(addresses, true)...) })
}

func (x *trip) readLedger() []error { return x.useAll(x.ledger.addresses(), false) }

func (x *trip) keepBusy() {
	c := &x.clients
	ctx, cancel := context.WithCancel(x.t.Context())

	c.cancel = cancel
	c.run = func(f func(context.Context)) { c.group.Go(func() { f(ctx) }) }
	c.repeat(ctx, rand.New(rand.NewPCG(x.plan.seed, 200)), true, func(int) { x.use(ctx, busy, true) })
}

// auditLedger waits until every process is served or refused as lost. It then requires a loss record for each damaged process,
// and that only processes at risk are damaged or recorded as lost.
func (x *trip) auditLedger() {
	x.await("every process to be served or refused as lost", func() error {
		errs := x.readLedger()
		if slices.ContainsFunc(errs, isParked) {
			x.addReader()
		}

		if strings.Contains(fmt.Sprint(errs), "a major version was finalized") {
			x.stopOldMajor()
		}

		return errors.Join(errs...)
	})
	x.clients.stop()

	tallies := x.ledger.snapshot()
	risked := false

	for _, address := range x.ledger.addresses() {
		e := tallies[address]
		risked = risked || e.atRisk

		switch {
		case e.damage == "":
		case !e.atRisk:
			x.fatalf("false refusal", "%s %s, although a current copy survived", address, e.damage)
		case !x.within(5*time.Second, func() bool { return slices.ContainsFunc(x.losses(), covers(address)) }):
			x.fatalf("silent loss", "%s %s, but the losses are %+v", address, e.damage, x.losses())
		}
	}

	for _, l := range x.losses() {
		spared := slices.ContainsFunc(l.Processes, func(name string) bool { return tallies[name].attempts > 0 && !tallies[name].atRisk })
		if spared || !risked {
			x.fatalf("false refusal", "%+v is recorded, although a current copy survived", l)
		}
	}
}

// covers returns a predicate for the loss records that name the process, or that do not list all their lost processes.
func covers(address string) func(admin.Loss) bool {
	return func(l admin.Loss) bool {
		return l.Count > uint64(len(l.Processes)) ||
			slices.ContainsFunc(l.Processes, func(name string) bool { return name == address || name[0] == '(' })
	}
}

func (x *trip) losses() (list []admin.Loss) {
	x.operate("the losses", func(ctx context.Context, c *admin.Client) (err error) {
		list, err = c.Losses(ctx)

		return err
	})

	return slices.DeleteFunc(list, func(l admin.Loss) bool { return l.Stranded })
}
