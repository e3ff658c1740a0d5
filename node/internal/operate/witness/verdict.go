package witness

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
)

const (
	slowTrip = 500 * time.Millisecond // a round trip that incriminates one of its ends
	sickTrip = 800 * time.Millisecond // a node's own round trips, with which its confirmations are about to time out
	sickLag  = 3 * time.Second        // the age of a store's oldest unsynced write

	// How many times faster the others must be. Without that difference the whole cluster is slow, and a failover
	// would only add to its work.
	contrast = 4
)

// A Condition is what a node knows of its own health. It is part of the wire format.
type Condition struct {
	StoreFault string        `msgpack:"f,omitempty"` // why its embedded store takes no writes
	StoreLag   time.Duration `msgpack:"l,omitempty"`
	Sick       bool          `msgpack:"s,omitempty"`

	Stores     bool          `msgpack:"e,omitempty"` // it has an embedded store
	LastCommit time.Duration `msgpack:"c,omitempty"` // how long that took, or 0 if the store has been idle

	// The Raft log shares its disk with an embedded store. Probes of it show a stall while the store writes nothing.
	ReadLag    time.Duration `msgpack:"-"`
	LogStalled bool          `msgpack:"-"`
}

// A Testimony is the answer of a witness. It is part of the wire format.
type Testimony struct {
	Own Condition         `msgpack:"o"`
	Inc segue.Incarnation `msgpack:"i"`
	// Lapsing is set while the witness lets its lease expire. As a suspect, it then counts as not reached.
	Lapsing bool `msgpack:"y,omitempty"`
	// DiskWorks is set if the witness was asked to probe its disk, and the write was quick.
	DiskWorks bool `msgpack:"d,omitempty"`
	// Took is how long the witness waited for the suspect, at most slowTrip, and Reached whether that incarnation answered.
	Took    time.Duration `msgpack:"t,omitempty"`
	Reached bool          `msgpack:"r,omitempty"`
}

// A hearing is the outcome of one question to a witness.
type hearing struct {
	witness   segue.NodeID
	trip      time.Duration // between this node and the witness, without the witness's own wait; only a lower bound without an answer
	testimony *Testimony    // nil without an answer
}

func (h hearing) answered() bool { return h.testimony != nil }

// convicts reports whether a hearing shows that the suspect is at fault: this node reaches the witness quickly, and the witness
// does not reach the suspect.
func (h hearing) convicts() bool { return h.answered() && h.trip < slowTrip && !h.testimony.Reached }

func (h hearing) timely() bool { return h.answered() && h.trip < sickTrip }

func (h hearing) sound() bool { return !h.testimony.Own.Sick && h.testimony.Own.StoreFault == "" }

// connected reports whether the witness is healthy, and has reached the suspect quickly.
func (h hearing) connected() bool {
	return h.answered() && h.testimony.Reached && h.testimony.Took*contrast <= sickTrip && h.sound()
}

// diagnose returns why this node is the sick one, or "". Each hearing is of another witness, about a further one.
func diagnose(own Condition, hearings []hearing) string {
	keepsUp := func(h hearing) bool {
		return h.sound() && max(h.testimony.Own.StoreLag, h.testimony.Own.LastCommit)*contrast <= sickLag
	}

	// A witness without a store says nothing about disks, and an idle store nothing about their speed. One that does not answer may
	// have left long ago: a stalled disk also stalls the local log.
	storing := slices.DeleteFunc(slices.Clone(hearings), func(h hearing) bool { return !h.answered() || !h.testimony.Own.Stores })
	writing := slices.DeleteFunc(slices.Clone(storing), func(h hearing) bool {
		return h.testimony.Own.LastCommit == 0 && h.testimony.Own.StoreLag*contrast <= sickLag
	})

	switch {
	case own.StoreFault != "" && most(storing, hearing.sound):
		return own.StoreFault
	case own.StoreLag >= sickLag && most(writing, keepsUp):
		return fmt.Sprintf("its store has not synced a write for %v, while those of other nodes keep up", sickLag)
	case own.LogStalled && most(storing, func(h hearing) bool { return h.testimony.DiskWorks }):
		return "its disk has stalled, while those of other nodes work"
	case slices.ContainsFunc(hearings, hearing.timely):
	case slices.ContainsFunc(hearings, hearing.connected):
		return fmt.Sprintf("its round trips to other nodes take over %v, while those reach each other quickly", sickTrip)
	}

	return ""
}

// most reports whether more than half of the hearings match.
func most(hearings []hearing, match func(hearing) bool) bool {
	return 2*len(slices.DeleteFunc(slices.Clone(hearings), match)) < len(hearings)
}

// A history is the time for which a node has seemed sick. Time in which it seems healthy takes off less than that, so that links
// which fail on and off count too.
type history time.Duration

const (
	sickFor = history(2 * time.Second)
	// The limit for one examination keeps a single pause from sufficing.
	mostPerExam = sickFor * 3 / 4
	forgiven    = history(examEvery / 4)
)

// add returns the history after one more examination.
func (h history) add(sick bool, hearings []hearing) history {
	if !sick {
		return max(h-forgiven, 0)
	}

	slowest := slices.MaxFunc(hearings, func(a, b hearing) int { return cmp.Compare(a.trip, b.trip) })

	return min(h+min(history(examEvery+slowest.trip), mostPerExam), sickFor)
}

func (h history) suffices() bool { return h >= sickFor }
