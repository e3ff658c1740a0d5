//go:build scenarios

package service_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

// A part is something that a process holds.
type part int

const (
	state part = iota
	timers
	outbox
	retries
	deadLetters // one as a receiver and one as a sender
	replies
)

func (p part) String() string {
	return [...]string{"state", "timers", "outbox", "retries", "dead letters", "replies"}[p]
}

// cents is the amount that a part carries. A sum shows which parts took effect, and how often.
func (p part) cents() int64 { return 100 << (2 * p) }

// A place is where a process is when an operation begins.
type place struct {
	name    string
	durable bool
	shared  bool // the nodes use one store
	form    form
}

type form int

const (
	inMemory form = iota
	packed
	idle // packed by its owner
	passive
	stored // all nodes also crash after the operation, so that only the store's copy is checked
	parked
	inBackup
)

func places() []place {
	return []place{
		{name: "in memory", form: inMemory},
		{name: "packed", form: packed},
		{name: "idle", form: idle},
		{name: "passive, own store", form: passive, durable: true},
		{name: "passive, shared store", form: passive, durable: true, shared: true},
		{name: "stored, own store", form: stored, durable: true},
		{name: "stored, shared store", form: stored, durable: true, shared: true},
		{name: "parked", form: parked},
		{name: "in a backup", form: inBackup},
	}
}

// holds is the rule for parts: a process with undelivered messages or dead letters needs its node's
// attention, so it is neither packed nor passivated.
func (p place) holds(x part) bool {
	if p.form == idle { // attempts to deliver its messages are turns
		return x != outbox
	}

	return (p.form != packed && p.form != passive) || (x != outbox && x != deadLetters)
}

// served reports whether a release serves the processes in the place. Otherwise they need a reader first.
func (p place) served() bool { return p.form != parked && p.form != inBackup }

// An operation fills a cluster, puts the wallets into the place, and ends with a release that serves them.
type operation struct {
	name string
	run  func(*world)
	// The rule for operations: during a bake, the new release serves the processes and they do not move
	// again, so none is packed, parked or only in a backup.
	bakes    bool
	restarts bool // its nodes need data directories
}

func operations() []operation {
	return []operation{
		{name: "rollout", run: rollOut},
		{name: "rollback", run: rollBack},
		{name: "rollback during a bake", run: rollBackBake, bakes: true},
		{name: "crash during a bake", run: crashBake, bakes: true},
		{name: "invariant", run: checkInvariant},
		{name: "restart", run: restart, restarts: true},
		{name: "restore", run: restoreAll},
		{name: "partial restore", run: restoreInPlace},
	}
}

// Each subtest has wallets with each part alone, and with all parts that its place can hold.
func TestEveryPartInEveryPlace(t *testing.T) {
	t.Parallel()

	for _, p := range places() {
		for _, op := range operations() {
			if op.bakes && (p.form == packed || !p.served()) {
				continue
			}

			t.Run(p.name+"/"+op.name, func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					w := newWorld(t, p, op.restarts)
					op.run(w)

					if p.form == stored {
						w.crashAll()
					}

					w.verify()
				})
			})
		}
	}
}

func rollOut(w *world) {
	w.fill(w.start(older))
	w.enter()
	w.handTo(newer)
}

func rollBack(w *world) {
	w.start(older)
	w.handTo(newer)
	w.fill(w.newest())
	w.enter()

	if !w.place.served() { // only the newer release converts
		w.handTo(newer)
		w.handTo(older)

		return
	}

	n := w.start(older)
	w.Undo()
	w.keepOnly(n)
}

// bake returns the older node, which mirrors the wallets of the newer one.
func bake(w *world) *machine {
	old, next := w.start(older), w.start(newer)

	ro, err := w.Admin().StartRollout(w.Context(), admin.StartRequest{To: newer, Stages: []int{100}, BakeMS: time.Hour.Milliseconds()})
	w.check(err)

	ro = w.WaitRollout(ro.Revision)
	if ro.Phase != admin.Baking {
		w.Fatalf("the rollout is %s, want it baking: %s", ro.Phase, ro.Message)
	}

	w.fill(next)
	w.enter()

	return old
}

func rollBackBake(w *world) {
	old := bake(w)
	w.Undo()
	w.keepOnly(old)
}

// crashBake kills the owner. Stored wallets then lose their mirror too, before it has taken over.
func crashBake(w *world) {
	bake(w)
	w.kill(w.newest())
}

// checkInvariant changes no schema, so nothing but the invariant makes the strict release read a state.
// The rich wallets must end on a node of the newer release.
func checkInvariant(w *world) {
	w.fill(w.start(newer))
	w.enter()

	switch w.place.form { //nolint:exhaustive // the others are served
	case inBackup:
		w.replaceCluster(strict)

		if _, err := w.restore(admin.RestoreOptions{}); !errors.Is(err, segue.ErrRefused) || !strings.Contains(err.Error(), errRich.Error()) {
			w.Fatalf("restore: %v, want a refusal for the invariant", err)
		}

		_, err := w.restore(admin.RestoreOptions{ParkUnreadable: true})
		w.check(err)
	case parked:
		w.launch(strict)
	default:
		w.start(strict)

		ro, err := w.Admin().StartRollout(w.Context(), admin.StartRequest{To: strict, Stages: []int{100}})
		w.check(err)

		ro = w.WaitRollout(ro.Revision)
		if ro.Ledger.Quarantined != uint64(w.rich()) {
			w.Fatalf("the rollout is %s with the ledger %+v, want %d quarantined", ro.Phase, ro.Ledger, w.rich())
		}

		return
	}

	w.awaitParked(w.rich())
	w.attract(newer)
}

// restart starts the machine again with the newer release.
func restart(w *world) {
	w.fill(w.start(older))
	w.enter()

	if w.place.form == inBackup {
		w.handTo(older)
	}

	m := w.newest()
	if w.place.durable {
		w.kill(m)
	} else {
		w.stop(m)
	}

	w.WaitReady(w.launchOn(m.name, newer).Node)
}

func restoreAll(w *world) {
	w.fill(w.start(older))
	w.enter()

	if w.place.form != inBackup {
		w.backUp()
	}

	w.restoreInto(older)
	w.backUp() // a restored process is saved whole again
	w.restoreInto(newer)
}

// restoreInPlace replaces the wallets in their place by a backup of the older release.
func restoreInPlace(w *world) {
	w.fill(w.start(older))
	w.backUp()
	w.handTo(newer)
	w.enter()

	if w.place.form == inBackup {
		w.handTo(newer)
	}

	r, err := w.restore(admin.RestoreOptions{Select: &admin.RestoreSelection{Kinds: []string{"wallet"}}, ParkUnreadable: w.place.form == parked})
	if err != nil || r.Partial.Replaced.Count != uint64(len(w.wallets)) {
		w.Fatalf("restore = %+v, %v; want %d replaced", r.Partial, err, len(w.wallets))
	}

	if w.place.form == parked {
		w.handTo(newer)
	}
}
