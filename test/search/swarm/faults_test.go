//go:build scenarios

package swarm_test

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/memstore"
)

// longOutage outlasts the retention of request IDs.
const longOutage = handoff.Retention + 40*time.Second

// A fault strikes at once, and puts its end on the agenda.
type fault struct {
	name   string
	weight int
	strike func(*world, *rand.Rand)
}

func faults() []fault {
	return []fault{
		{"kill", 12, func(w *world, r *rand.Rand) { w.crash(downtime(r), w.withNeighbors(w.victims(r, 1))...) }},
		{"kill two", 4, func(w *world, r *rand.Rand) { w.crash(downtime(r), w.victims(r, 2)...) }},
		{"power loss", 8, (*world).powerLoss},
		{"second power loss", 4, func(w *world, r *rand.Rand) {
			w.powerLoss(r)
			w.after(time.Second+upTo(r, 5*time.Second), func() { w.powerLoss(r) })
		}},
		{"partition", 6, func(w *world, r *rand.Rand) {
			d := pick(r, 2*time.Second, 7*time.Second, fenceAfter+4*time.Second)
			w.isolate(d, w.withNeighbors([]*machine{pick(r, w.machines...)})...)
		}},
		{"store outage", 6, func(w *world, r *rand.Rand) { w.storeOutage(r, pick(r, time.Second, 4*time.Second, 12*time.Second)) }},
		{"store outage and kill", 4, func(w *world, r *rand.Rand) { w.outageAndKill(r, time.Second+upTo(r, 5*time.Second)) }},
		{"long store outage", 1, (*world).longStoreOutage},
		{"long downtime", 1, func(w *world, r *rand.Rand) {
			w.restClients(longOutage)
			w.crash(longOutage, w.withNeighbors(w.victims(r, pick(r, 1, len(w.machines))))...)
		}},
	}
}

// mayStrike marks one of the remaining moments of an operation at which the step's fault can
// strike. Each is equally likely.
func (w *world) mayStrike(remaining int) {
	f := w.step.fault
	if f == nil || w.rand.IntN(remaining) != 0 {
		return
	}

	r := rand.New(rand.NewPCG(w.rand.Uint64(), 0))
	w.step.fault = nil
	w.after(upTo(r, pick(r, 20*time.Millisecond, 200*time.Millisecond, 1500*time.Millisecond)), func() { f.strike(w, r) })
}

func downtime(r *rand.Rand) time.Duration {
	return pick(r, 200*time.Millisecond, 2*time.Second, 7*time.Second, fenceAfter+3*time.Second)
}

func (w *world) victims(r *rand.Rand, count int) []*machine {
	return shuffled(r, w.machines)[:min(count, len(w.machines))]
}

func (w *world) crash(down time.Duration, victims ...*machine) {
	w.kill(down, victims...)
	w.after(down, func() {})
}

func (w *world) powerLoss(r *rand.Rand) {
	w.crash(2*time.Second, w.machines...)

	for _, m := range w.machines {
		m.bootAt = time.Now().Add(upTo(r, 2*time.Second))
	}
}

func (w *world) partition(r *rand.Rand, d time.Duration) { w.isolate(d, pick(r, w.machines...)) }

// isolate cuts a group off from all other machines. Its members still reach each other.
func (w *world) isolate(d time.Duration, group ...*machine) {
	var nodes []*seguetest.Node

	group = slices.DeleteFunc(group, func(m *machine) bool { return m.run == nil })
	if len(group) == 0 {
		return
	}

	for _, m := range group {
		nodes = append(nodes, m.run.Node)
		m.isolated = true
		m.upsets++
	}

	w.notef("isolate %v for %v", group, d)
	w.cluster.Partition(nodes...)

	// If the group has most votes, it is the others that are cut off.
	for _, other := range w.machines {
		w.endanger(other)
	}

	w.after(d, func() {
		w.notef("heal the partition")
		w.cluster.Heal()

		for _, m := range group {
			m.isolated = false
		}
	})
}

// storeOutage cuts one or all machines off from the database, and fills their simulated disks.
func (w *world) storeOutage(r *rand.Rand, d time.Duration) []*machine {
	victims := w.withNeighbors(w.victims(r, pick(r, 1, 1, len(w.machines))))
	w.notef("the store of %v fails for %v", victims, d)

	set := func(failure error) {
		for _, m := range victims {
			m.offline.Store(failure != nil)
			m.disk.Inject(memstore.Faults{Write: failure})
		}
	}

	for _, m := range victims {
		m.offlineSince = time.Now()
	}

	set(store.ErrFull)
	w.after(d, func() {
		w.notef("the store works again")
		set(nil)
	})

	return victims
}

func (w *world) outageAndKill(r *rand.Rand, d time.Duration) {
	victims := w.storeOutage(r, d)
	w.after(d-time.Millisecond, func() { w.crash(downtime(r), victims[0]) })
}

func (w *world) longStoreOutage(r *rand.Rand) {
	w.restClients(longOutage)

	if chance(r, 50) {
		w.storeOutage(r, longOutage)
	} else {
		w.outageAndKill(r, longOutage)
	}
}

// restClients pauses the clients for most of a long fault, which keeps it cheap.
func (w *world) restClients(d time.Duration) {
	w.after(2*time.Second, func() { w.clients.pauses.Add(1) })
	w.after(d, func() { w.clients.pauses.Add(-1) })
}
