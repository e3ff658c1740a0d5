//go:build scenarios

package swarm_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

const (
	noticeRoom   = 2 * time.Second  // until the leader must know that a new node has room
	forgetFaults = 30 * time.Second // until it must trust a node again
)

// A closeness is the smallest failure domain that two sites share.
type closeness int

const (
	apart closeness = iota
	inOneZone
	onOneHost
)

func closenessOf(a, b site) closeness {
	switch {
	case a.sharesHost(b):
		return onOneHost
	case a.zone != "" && a.zone == b.zone:
		return inOneZone
	}

	return apart
}

// A spreadOracle requires that no move brings the two copies of a shard closer together while a node elsewhere has room. It sees
// the table after each entry of the log. It takes sites and faults from the simulation, and uses none of the product's placement.
type spreadOracle struct {
	journal *journal
	siteOf  func(machine string) site
	// bakesOnly is set if the service asks for no mirrors, so that each is meant to end with its rollout.
	bakesOnly bool

	mu       sync.Mutex // guards the fields below
	logs     map[logID]*spreadHistory
	troubled map[string]time.Time // when a machine last had a fault
}

// A logID identifies one sequence of tables.
type logID struct {
	cluster    ownership.ClusterID
	generation uint64
}

// A spreadHistory is what the oracle remembers of a log.
type spreadHistory struct {
	index  uint64
	shards []shardHistory
	usable map[segue.Incarnation]time.Time // since when a member may be given copies
}

type shardHistory struct {
	ownership.Shard

	planned time.Time // of the latest assignment
	copies  [2]site   // of the owner and its mirror, when the shard last had both; zero after either has failed
}

func newSpreadOracle(j *journal, siteOf func(string) site) *spreadOracle {
	return &spreadOracle{journal: j, siteOf: siteOf, logs: map[logID]*spreadHistory{}, troubled: map[string]time.Time{}}
}

// noteTroubles tells the oracle which machines the cluster may rightly avoid.
func (w *world) noteTroubles() {
	w.spread.mu.Lock()
	defer w.spread.mu.Unlock()

	for _, m := range w.machines {
		down := m.run == nil && m.upsets > 0
		badDisk := m.offline.Load() || m.filled.Load() > 0 || m.syncDelay.Load() > 0

		if down || badDisk || m.isolated || m.memory.Load() > 0 || m.misconfigure != nil || w.sick(m.name) {
			w.spread.troubled[m.name] = time.Now()
		}
	}
}

// observe judges a table, unless another node has already applied its entry.
func (o *spreadOracle) observe(t *ownership.Table) {
	o.mu.Lock()
	defer o.mu.Unlock()

	id := logID{t.ID, t.Generation}
	if o.logs[id] == nil {
		o.logs[id] = &spreadHistory{shards: make([]shardHistory, len(t.Shards)), usable: map[segue.Incarnation]time.Time{}}
	}

	h := o.logs[id]
	if t.Index <= h.index {
		return
	}

	h.index = t.Index

	for _, m := range t.Members {
		if !m.Hosting || m.Draining || m.Fenced || m.Suspended {
			delete(h.usable, m.Inc)
		} else if h.usable[m.Inc].IsZero() {
			h.usable[m.Inc] = time.Now()
		}
	}

	for i := range t.Shards {
		o.follow(t, h, segue.ShardID(i))
	}
}

func (o *spreadOracle) follow(t *ownership.Table, h *spreadHistory, id segue.ShardID) {
	s, past := t.Shards[id], &h.shards[id]
	before := *past
	past.Shard = s

	if (s.Assigned != before.Assigned && !s.Assigned.IsZero()) || s.AssignedMirror != before.AssignedMirror {
		past.planned = time.Now()
	}

	if s.OwnerInc != before.OwnerInc && !t.Serves(before.Owner, before.OwnerInc) {
		past.copies = [2]site{}
	}

	// The replacement of a mirror that has failed is no planned move.
	if failed := o.troubled[hostOf(t.Members[before.Mirror.Node].Name)]; s.Mirror != before.Mirror && time.Since(failed) < forgetFaults {
		past.copies, before.copies = [2]site{}, [2]site{}
	}

	if s.Mirror.Session == 0 {
		if _, active := t.Active(); o.bakesOnly && !active && s.AssignedMirror.IsZero() {
			past.copies = [2]site{}
		}

		return
	}

	owner, mirror := t.Members[s.Owner], t.Members[s.Mirror.Node]
	past.copies = [2]site{o.siteOf(hostOf(owner.Name)), o.siteOf(hostOf(mirror.Name))}

	now := closenessOf(past.copies[0], past.copies[1])
	if before.copies == [2]site{} || now <= closenessOf(before.copies[0], before.copies[1]) {
		return
	}

	for _, m := range t.Members {
		elsewhere := o.siteOf(hostOf(m.Name))
		suits := m.Release == owner.Release || m.Release == mirror.Release

		if suits && closenessOf(past.copies[0], elsewhere) < now && o.hadRoom(h, &m, past.planned) {
			o.journal.violatef("joined copies", "at %s, entry %d moves the copies of shard %d from %v to %s and %s on %v, although %s on %v has room",
				o.journal.clock(time.Now()), t.Index, id, before.copies, owner.Name, mirror.Name, past.copies, m.Name, elsewhere)

			return
		}
	}
}

// hadRoom reports whether a member could have been given a copy from some time until now.
func (o *spreadOracle) hadRoom(h *spreadHistory, m *ownership.Member, from time.Time) bool {
	since, usable := h.usable[m.Inc]

	return usable && from.Sub(since) > noticeRoom && from.Sub(o.troubled[hostOf(m.Name)]) > forgetFaults
}

// A mirror may move to its owner's host or zone only if no node farther away has room.
func TestSpreadOracle(t *testing.T) {
	t.Parallel()

	sites := map[string]site{"m1": {"z1", "h1"}, "m2": {"z2", "h2"}, "m3": {"z1", "h1"}, "m4": {"z1", "h3"}, "m5": {"z3", "h4"}}

	for name, c := range map[string]struct {
		to       byte
		draining []byte
		want     int
	}{
		"same host":                     {to: 3, want: 1},
		"same zone":                     {to: 4, want: 1},
		"another zone":                  {to: 5},
		"same host, room in the zone":   {to: 3, draining: []byte{2, 5}, want: 1},
		"same zone, no room outside it": {to: 4, draining: []byte{2, 5}},
	} {
		synctest.Test(t, func(t *testing.T) {
			j, table := &journal{began: time.Now()}, ownership.New()
			o := newSpreadOracle(j, func(machine string) site { return sites[machine] })

			for n := byte(1); n <= 5; n++ {
				table.Members[segue.NodeID{n}] = ownership.Member{
					Inc: segue.Incarnation(n), Name: fmt.Sprint("bank_1.0.0@m", n), Hosting: true, Draining: slices.Contains(c.draining, n),
				}
			}

			for _, mirror := range []ownership.Mirror{{Node: segue.NodeID{2}, Session: 1}, {}, {Node: segue.NodeID{c.to}, Session: 2}} {
				table.Index++
				table.Shards = []ownership.Shard{{Owner: segue.NodeID{1}, OwnerInc: 1, AssignedMirror: mirror.Node, Mirror: mirror}}
				o.observe(table)
				time.Sleep(2 * noticeRoom) // simulated time; a node has room only after the leader could notice it
			}

			if len(j.violations) != c.want {
				t.Errorf("%s: the violations are %q, want %d", name, j.violations, c.want)
			}
		})
	}
}
