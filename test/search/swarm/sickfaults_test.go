//go:build scenarios

package swarm_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/memstore"
)

// A symptom is one thing that a sick host or zone does.
type symptom struct {
	name   string
	begin  func(*sickWorld) (cure func()) // the cure is nil for a momentary symptom
	weight int
	fatal  bool // only the machine's death ends it

	at, span time.Duration // a span of 0 lasts to the end of the course
}

func symptoms() []symptom {
	return []symptom{
		{name: "slow links", weight: 5, begin: (*sickWorld).slowLinks},
		{name: "lossy links", weight: 3, begin: (*sickWorld).lossyLinks},
		{name: "cut links", weight: 4, begin: (*sickWorld).cutLinks},
		{name: "resets", weight: 2, begin: (*sickWorld).resetConnections},
		{name: "pause", weight: 3, begin: onEach((*sickWorld).pause)},
		{name: "slow disk", weight: 2, begin: onEach((*sickWorld).slowDisk)},
		{name: "stalled disk", weight: 2, begin: onEach((*sickWorld).stallDisk)},
		{name: "full disk", weight: 2, begin: onEach((*sickWorld).fillDisk)},
		{name: "flipped bits", weight: 3, begin: onEach((*sickWorld).flipBits)},
		{name: "broken store", weight: 2, begin: onEach((*sickWorld).breakStore), fatal: true},
		{name: "crash", weight: 3, begin: onEach((*sickWorld).crashVictim)},
	}
}

// onEach gives a symptom to all machines of the sick host or zone at once.
func onEach(begin func(*sickWorld, *machine) (cure func())) func(*sickWorld) func() {
	return func(w *sickWorld) func() {
		var cures []func()

		for _, m := range w.sickMachines() {
			if cure := begin(w, m); cure != nil {
				cures = append(cures, cure)
			}
		}

		if len(cures) == 0 {
			return nil
		}

		return func() {
			for _, cure := range cures {
				cure()
			}
		}
	}
}

// A course is the history of the sick machine.
type course struct {
	symptoms []symptom     // in the order of their onsets
	end      time.Duration // after the last onset
	chronic  bool          // the end also waits until the cluster has recovered around the machine
	dies     bool
}

func (c course) String() string {
	var parts []string
	for _, s := range c.symptoms {
		parts = append(parts, s.name)
	}

	if c.chronic {
		parts = append(parts, "chronic")
	}

	if c.dies {
		parts = append(parts, "death")
	}

	return "[" + strings.Join(parts, ", ") + "]"
}

func pickMillis(r *rand.Rand, options ...int) time.Duration {
	return time.Duration(pick(r, options...)) * time.Millisecond
}

func drawCourse(r *rand.Rand) course {
	var (
		urn []symptom
		at  time.Duration
	)

	for _, s := range symptoms() {
		urn = append(urn, slices.Repeat([]symptom{s}, s.weight)...)
	}

	c := course{chronic: chance(r, 30), dies: chance(r, 70)}
	c.end = time.Duration(pick(r, 0, 1, 1, 1, 2, 2, 3, 4, 5, 6, 8, 11))*time.Second + upTo(r, time.Second)

	if c.chronic {
		c.end = pick(r, 8*time.Second, 8*time.Second, 15*time.Second, 35*time.Second)
	}

	for range pick(r, 1, 1, 2, 2, 3, 4) {
		s := pick(r, urn...)
		s.at = at

		if !s.fatal && chance(r, 25) {
			s.span = 1 + upTo(r, pick(r, 1500*time.Millisecond, 7*time.Second))
		}

		if s.span == 0 || s.name != "crash" {
			urn = slices.DeleteFunc(urn, func(o symptom) bool { return o.name == s.name })
		}

		c.symptoms, c.dies = append(c.symptoms, s), c.dies || s.fatal
		at += upTo(r, pick(r, 500*time.Millisecond, 2*time.Second, 7*time.Second))
	}

	return c
}

// strike begins the faults of the seed, once.
func (w *sickWorld) strike() {
	if w.struck {
		return
	}

	w.struck = true
	w.step.disturbed = w.drawn.trouble != noTrouble
	w.moves.Store(0)
	w.writeInBursts()

	switch w.drawn.trouble {
	case oneMachine, oneZone:
		w.chooseVictim()
		w.sicken()
	case allJitter:
		w.jitterEverything()
	case allSlow:
		w.slowEverything()
	case allCrash:
		w.crashEverything()
	case noTrouble:
	}
}

// chooseVictim favors the leader.
func (w *sickWorld) chooseVictim() {
	m, wantLeader := pick(w.faults, w.machines...), chance(w.faults, 25)

	for _, other := range w.machines {
		if wantLeader && other.name == w.leader {
			m = other
		}
	}

	victim := m.site
	if w.drawn.trouble == oneZone {
		victim.host = ""
	}

	w.victim.Store(&victim)
	w.notef("FAULT %v is sick, with %v; last known leader: %s", victim, w.sickMachines(), w.leader)
}

func (w *sickWorld) sickMachines() []*machine {
	return slices.DeleteFunc(slices.Clone(w.machines), func(m *machine) bool { return !w.sick(m.name) })
}

// sicken puts the course on the agenda.
func (w *sickWorld) sicken() {
	var (
		c     = w.drawn.course
		cures []func()
		last  time.Duration
	)

	for _, s := range c.symptoms {
		last = s.at

		w.after(s.at, func() {
			if len(w.sickMachines()) == 0 { // the deploy has deleted them
				return
			}

			w.restartBounds(0)

			undo := s.begin(w)
			cure := func() {
				if undo != nil {
					w.notef("FAULT ends: %s", s.name)
					undo()
					undo = nil
				}
			}

			cures = append(cures, cure)
			if s.span > 0 {
				w.after(s.span, cure)
			}
		})
	}

	end := func() {
		if c.dies && len(w.sickMachines()) > 0 {
			w.die()
		}

		for _, cure := range cures {
			cure()
		}
	}

	w.after(last+c.end, func() {
		if c.chronic {
			w.afterRecovery(end)
		} else {
			end()
		}
	})
}

// die destroys the sick host or zone with its disks. Its peers get resets, or hear nothing.
func (w *sickWorld) die() {
	victim, dead := *w.victim.Load(), w.sickMachines()
	silent := chance(w.faults, 60)
	w.notef("FAULT %v dies with the disks of %v; silently: %t", victim, dead, silent)
	w.restartBounds(0)

	if silent {
		w.changeLinks(func(l *linkFaults) { l.gone = victim })
	}

	w.kill(0, dead...)
	w.campus.replace(victim)

	for _, m := range dead {
		w.discard(m)
	}

	for _, m := range dead {
		w.replaceDead(m)
	}
}

// pause holds the machine's traffic and disk. Its timers still fire, which the simulation cannot prevent.
func (w *sickWorld) pause(m *machine) func() {
	w.notef("FAULT %s pauses", m)
	w.networkHost(m).Freeze()
	w.paused = append(w.paused, m)
	m.stalls.Add(1)

	return func() {
		m.stalls.Add(-1)
		w.networkHost(m).Thaw()
	}
}

func (w *sickWorld) setSyncTime(m *machine, d time.Duration) {
	m.syncDelay.Store(int64(d))
	w.networkHost(m).SyncTime.Store(int64(d))
}

func (w *sickWorld) slowDisk(m *machine) func() {
	delay := pickMillis(w.faults, 200, 700, 1500, 3000)
	w.notef("FAULT the syncs of %s take %v", m, delay)
	w.setSyncTime(m, delay)

	return func() { w.setSyncTime(m, 0) }
}

func (w *sickWorld) stallDisk(m *machine) func() {
	w.notef("FAULT the disk of %s stalls", m)
	m.stalls.Add(1)
	w.networkHost(m).SyncTime.Store(int64(10 * time.Second))

	return func() {
		m.stalls.Add(-1)
		w.networkHost(m).SyncTime.Store(m.syncDelay.Load())
	}
}

func (w *sickWorld) fillDisk(m *machine) func() {
	left := pick[int64](w.faults, 0, 0, reserveBytes/8)
	w.notef("FAULT the volume of %s has %d MiB left", m, left>>20)
	m.filled.Store(volumeBytes - left)

	if left == 0 && !w.broken {
		m.disk.Inject(memstore.Faults{Write: store.ErrFull})
	}

	return func() {
		m.filled.Store(0)
		if !w.broken {
			m.disk.Inject(memstore.Faults{})
		}
	}
}

func (w *sickWorld) breakStore(m *machine) func() {
	failure := pick(w.faults, store.ErrUnavailable, store.ErrDamaged)
	faults := memstore.Faults{Write: failure, Read: pick(w.faults, failure, failure, nil)}
	w.notef("FAULT the store of %s fails for good: %v; reads too: %t", m, failure, faults.Read != nil)
	w.broken = true
	m.disk.Inject(faults)

	return nil
}

// flipBits damages some of the records in the machine's store, of whatever type.
func (w *sickWorld) flipBits(m *machine) func() {
	var damaged []string

	percent, reader := pick(w.faults, 5, 20, 60), m.disk.Open()
	defer reader.Close()

	for shard := range segue.ShardID(w.Shards) {
		page, _ := reader.Scan(w.t.Context(), shard, store.Query{KeysOnly: true}) // a broken store lists nothing

		for _, record := range page.Records {
			if chance(w.faults, percent) && m.disk.Damage(shard, record.Key) {
				damaged = append(damaged, fmt.Sprintf("%d:%q", shard, record.Key))
			}
		}
	}

	w.notef("FAULT %d records of %s are damaged: %.300s", len(damaged), m, strings.Join(damaged, " "))

	return nil
}

func (w *sickWorld) crashVictim(m *machine) func() {
	w.notef("FAULT %s crashes", m)
	w.crash(pick(w.faults, 200*time.Millisecond, 2*time.Second, 7*time.Second), m)

	return nil
}

// jitterEverything gives all links between hosts a random delay, which must cause no failover.
func (w *sickWorld) jitterEverything() {
	jitter, span := pickMillis(w.faults, 50, 150, 300, 500), pick(w.faults, 8*time.Second, 15*time.Second)

	w.notef("FAULT for %v, all links take up to %v more", span, jitter)
	w.restartBounds(0)
	w.changeLinks(func(l *linkFaults) { l.unsteady = jitter })
	w.after(span, func() { w.changeLinks(func(l *linkFaults) { l.unsteady = 0 }) })
}

// slowEverything delays all links, all disks, or both.
func (w *sickWorld) slowEverything() {
	delay := pickMillis(w.faults, 150, 400, 600)
	sync := pickMillis(w.faults, 200, 700, 1500)
	span := pick(w.faults, 5*time.Second, 12*time.Second, 20*time.Second)

	switch w.faults.IntN(4) {
	case 0:
		delay = 0
	case 1, 2:
		sync = 0
	}

	set := func(delay, sync time.Duration) {
		w.changeLinks(func(l *linkFaults) { l.everywhere = delay })

		for _, m := range w.machines {
			w.setSyncTime(m, sync)
		}
	}

	w.notef("FAULT for %v, all links take %v more and all syncs %v", span, delay, sync)
	w.restartBounds(span)
	set(delay, sync)
	w.after(span, func() { set(0, 0) })
}

// crashEverything is the only fault that may lose writes, and only with async durability: those of the last async bound. Slow
// disks make use of that bound. They also stop the acknowledgements up to two syncs before the crash.
func (w *sickWorld) crashEverything() {
	sync := pickMillis(w.faults, 0, 0, 700, 3000)
	lead := sync/2 + upTo(w.faults, 2*sync+1)

	for _, m := range w.machines {
		w.setSyncTime(m, sync)
	}

	w.restartBounds(lead + 2*time.Second)
	w.after(lead, func() {
		w.notef("FAULT all nodes crash; syncs have taken %v for %v", sync, lead.Round(time.Millisecond))
		w.oracle.allow(excuse{oldest: time.Now().Add(-node.DefaultAsyncBound - 2*(sync+syncTime)), newest: time.Now()})
		w.powerLoss(w.faults)

		for _, m := range w.machines {
			w.setSyncTime(m, 0)
		}
	})
}

// A stallingStore blocks while the disk of its machine stalls.
type stallingStore struct {
	volume

	wait func()
}

func (s stallingStore) Write(ctx context.Context, batches []store.Batch) error {
	s.wait()

	return s.volume.Write(ctx, batches)
}

func (s stallingStore) Get(ctx context.Context, shard segue.ShardID, key []byte) ([]byte, error) {
	s.wait()

	return s.volume.Get(ctx, shard, key)
}

func (s stallingStore) Scan(ctx context.Context, shard segue.ShardID, q store.Query) (store.Page, error) {
	s.wait()

	return s.volume.Scan(ctx, shard, q)
}
