// Package precedence decides which of two clusters with the same name and cookie stops serving.
//
// A cluster yields only on proof that the other has the better claim to the state. Nodes exchange durations that
// they have measured, never times, so their clocks need not agree. The package reads no clock.
package precedence

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// Window is the age up to which a cluster that holds processes can begin to yield. Without it, a forgotten node of
// an old cluster could stop the cluster that replaced it.
const Window = 10 * time.Minute

const maxRivals = 16

// An ID is the prefix of a cluster's ID.
type ID = [8]byte

// Contents is what a node knows about its cluster's processes. The zero value proves nothing.
type Contents struct {
	FormedEmpty bool `msgpack:"e"` // it took no state from a former cluster
	NeverUsed   bool `msgpack:"n"` // it has never held a process
	Used        bool `msgpack:"u"` // it has held processes, and has not lost them all
}

// A Claim is what a node tells its gossip peers about its cluster. It is part of the wire format.
type Claim struct {
	Cluster  ID       `msgpack:"c"`
	Contents Contents `msgpack:"s"`

	// MinAge and MaxAge bound the time since the formation, and UsedFor is a lower bound of the time since the first
	// process. Zero means unknown.
	MinAge  time.Duration `msgpack:"l"`
	MaxAge  time.Duration `msgpack:"h"`
	UsedFor time.Duration `msgpack:"u"`

	// Precedes lists the clusters that formed empty when this one was already in use. It reminds a cluster that has
	// restarted, and so no longer knows its age.
	Precedes []ID `msgpack:"p"`
}

func (c *Claim) youngerThan(d time.Duration) bool { return c.MaxAge > 0 && c.MaxAge < d }

func (c *Claim) precedes(other *Claim) bool {
	return slices.Contains(c.Precedes, other.Cluster) || (other.Contents.FormedEmpty && other.youngerThan(min(c.UsedFor, Window)))
}

// A rival is another cluster, as of its last claim.
type rival struct {
	heard time.Duration
	used  bool
	older bool
	// earlier is set if the rival precedes this cluster, and later if this cluster precedes the rival. Both stay set
	// until the rival is forgotten.
	earlier, later bool
}

// A Tracker holds one node's knowledge. Each now is a reading of that node's monotonic clock. It is safe for
// concurrent use.
type Tracker struct {
	retention time.Duration

	mu     sync.Mutex // guards the fields below
	at     time.Duration
	own    Claim // as of at
	rivals map[ID]rival
}

// New returns a tracker that forgets a cluster once it has been silent for retention.
func New(retention time.Duration) *Tracker {
	return &Tracker{retention: retention, rivals: map[ID]rival{}}
}

// advance adds the elapsed time to the known durations of this node's claim, and forgets the rivals that have been silent
// for the retention period. The lock is held.
func (t *Tracker) advance(now time.Duration) {
	now = max(now, t.at)

	for _, d := range []*time.Duration{&t.own.MinAge, &t.own.MaxAge, &t.own.UsedFor} {
		if *d > 0 {
			*d += now - t.at
		}
	}

	t.at = now
	maps.DeleteFunc(t.rivals, func(_ ID, r rival) bool { return now-r.heard >= t.retention })
}

// Founding records that this node is about to propose a new cluster.
func (t *Tracker) Founding(now time.Duration, id ID) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.advance(now)

	if t.own.MinAge == 0 {
		t.own = Claim{Cluster: id, MaxAge: 1}
	}
}

// Resume records how long this node's cluster has been in use, as an earlier run of the node knew it. It is called
// before Observe.
func (t *Tracker) Resume(now time.Duration, id ID, usedFor time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.advance(now)
	t.own = Claim{Cluster: id, UsedFor: max(usedFor, 1)}
}

// Observe records the present contents of this node's cluster.
func (t *Tracker) Observe(now time.Duration, id ID, c Contents) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.advance(now)

	if id != t.own.Cluster {
		t.own = Claim{Cluster: id}
	}

	t.own.Contents = c
	t.own.MinAge = max(t.own.MinAge, 1)

	if c.Used {
		t.own.UsedFor = max(t.own.UsedFor, 1)
	}
}

// Claim returns this node's claim, or false before the first Observe.
func (t *Tracker) Claim(now time.Duration) (Claim, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.advance(now)
	c := t.own

	for id, r := range t.rivals {
		if r.later {
			c.Precedes = append(c.Precedes, id)
		}
	}

	return c, c.MinAge > 0
}

// Hear records the claim of a member of this or another cluster.
func (t *Tracker) Hear(now time.Duration, c *Claim) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.advance(now)
	own := &t.own

	if c.Cluster == own.Cluster {
		own.MinAge = max(own.MinAge, c.MinAge)
		own.UsedFor = max(own.UsedFor, c.UsedFor)

		if own.MaxAge == 0 { // adopt MaxAge only once, because each transfer understates it by the network's delay
			own.MaxAge = c.MaxAge
		}

		return
	}

	if r, known := t.rivals[c.Cluster]; own.MinAge > 0 && (known || len(t.rivals) < maxRivals) {
		t.rivals[c.Cluster] = rival{
			heard: now, used: c.Contents.Used, older: own.youngerThan(min(c.MinAge, Window)) && !c.youngerThan(own.MinAge),
			earlier: r.earlier || c.precedes(own), later: r.later || own.precedes(c),
		}
	}
}

// Yields reports whether this node's cluster must stop serving in favor of one that it is in contact with.
func (t *Tracker) Yields(now time.Duration, other ID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.advance(now)
	r, heard := t.rivals[other]

	switch own := t.own; {
	case !own.Contents.FormedEmpty:
		return false
	case own.Contents.NeverUsed && own.UsedFor == 0:
		return !heard || r.used || r.older // a cluster that sends no claim never yields
	}

	return r.used && r.earlier && !r.later
}
