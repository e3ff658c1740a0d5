package fitness

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

const (
	// ExamEvery is the time between two examinations, while there is a reason for them.
	ExamEvery = 500 * time.Millisecond
	// ExamSuffices is the time after which a round trip is known to be slow, even if the witness has waited for its suspect.
	ExamSuffices = sickTrip + SlowTrip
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

// ReadsStall reports whether reads of the store make no progress, which calls for a probe of the disk.
func (c Condition) ReadsStall() bool { return c.ReadLag >= sickLag }

// A Testimony is the answer of a witness. It is part of the wire format.
type Testimony struct {
	Own Condition         `msgpack:"o"`
	Inc segue.Incarnation `msgpack:"i"`
	// Lapsing is set while the witness lets its lease expire. As a suspect, it then counts as not reached.
	Lapsing bool `msgpack:"y,omitempty"`
	// DiskWorks is set if the witness was asked to probe its disk, and the write was quick.
	DiskWorks bool `msgpack:"d,omitempty"`
	// Took is how long the witness waited for the suspect, at most SlowTrip, and Reached whether that incarnation answered.
	Took    time.Duration `msgpack:"t,omitempty"`
	Reached bool          `msgpack:"r,omitempty"`
}

// A Hearing is the outcome of one question to a witness.
type Hearing struct {
	Witness   segue.NodeID
	Trip      time.Duration // between this node and the witness, without the witness's own wait; only a lower bound without an answer
	Testimony *Testimony    // nil without an answer
}

func (h Hearing) answered() bool { return h.Testimony != nil }

// convicts reports whether a hearing shows that the suspect is at fault: this node reaches the witness quickly, and the witness
// does not reach the suspect.
func (h Hearing) convicts() bool { return h.answered() && h.Trip < SlowTrip && !h.Testimony.Reached }

func (h Hearing) timely() bool { return h.answered() && h.Trip < sickTrip }

func (h Hearing) sound() bool { return !h.Testimony.Own.Sick && h.Testimony.Own.StoreFault == "" }

// Connected reports whether the witness is healthy, and has reached the suspect quickly.
func (h Hearing) Connected() bool {
	return h.answered() && h.Testimony.Reached && h.Testimony.Took <= QuickTrip && h.sound()
}

// An Examination holds a node's own condition, and what it has heard from its [Panel].
type Examination struct {
	Own                     Condition
	Witnesses, Mates, Hosts []Hearing
}

// NeedsExamination reports whether this node's condition, its latest round trips or its past give a reason for an examination.
func (j *Judge) NeedsExamination(own Condition, trips map[segue.NodeID]time.Duration) bool {
	slow := slices.ContainsFunc(slices.Collect(maps.Values(trips)), func(trip time.Duration) bool { return trip >= sickTrip })
	faulty := own.StoreFault != "" || own.StoreLag >= sickLag || own.ReadsStall() || own.LogStalled

	return slow || faulty || j.evidence != 0 || j.trips.slowLinks() > 0 || j.own.why != ""
}

// Examined takes an examination of this node. A bad store makes only the node sick. Bad links make its machine sick, unless the node
// is slow to reach its mates too.
func (j *Judge) Examined(t *ownership.Table, e *Examination, now time.Time) {
	links := cmp.Or(diagnoseLinks(e.Witnesses), j.trips.diagnose(sharing(t, j.self), e.Witnesses, now))
	hearings := slices.Concat(e.Witnesses, e.Hosts)
	why := cmp.Or(diagnoseStore(e.Own, hearings), links)
	j.evidence, j.machine = j.evidence.add(why != "", hearings), ""

	if why != "" {
		j.own.at = now
	}

	switch {
	case why != "" && j.evidence.suffices():
		j.own.why = why

		if slices.ContainsFunc(e.Mates, func(h Hearing) bool { return h.answered() && h.Trip <= QuickTrip }) {
			j.machine = links
		}
	case j.evidence == 0 && now.Sub(j.own.at) >= RecoverFor:
		j.own.why = ""
	}
}

// MachineFault returns what this node's mates should be told about the links of their machine, or "".
func (j *Judge) MachineFault() string { return j.machine }

// Told takes the [Judge.MachineFault] of a mate.
func (j *Judge) Told(fault string, now time.Time) { j.shared = diagnosis{why: fault, at: now} }

// diagnoseLinks returns why this node's links are the slow ones, or "". Each hearing is of another witness, about a further one.
func diagnoseLinks(hearings []Hearing) string {
	if slices.ContainsFunc(hearings, Hearing.timely) || !slices.ContainsFunc(hearings, Hearing.Connected) {
		return ""
	}

	return fmt.Sprintf("its round trips to other nodes take over %v, while those reach each other quickly", sickTrip)
}

// diagnoseStore returns why this node's store is the bad one, or "".
func diagnoseStore(own Condition, hearings []Hearing) string {
	keepsUp := func(h Hearing) bool {
		return h.sound() && max(h.Testimony.Own.StoreLag, h.Testimony.Own.LastCommit) <= QuickWrite
	}

	// A witness without a store says nothing about disks, and an idle store nothing about their speed. One that does not answer may
	// have left long ago: a stalled disk also stalls the local log.
	storing := slices.DeleteFunc(slices.Clone(hearings), func(h Hearing) bool { return !h.answered() || !h.Testimony.Own.Stores })
	writing := slices.DeleteFunc(slices.Clone(storing), func(h Hearing) bool {
		return h.Testimony.Own.LastCommit == 0 && h.Testimony.Own.StoreLag <= QuickWrite
	})

	switch {
	case own.StoreFault != "" && most(storing, Hearing.sound):
		return own.StoreFault
	case own.StoreLag >= sickLag && most(writing, keepsUp):
		return fmt.Sprintf("its store has not synced a write for %v, while those of other nodes keep up", sickLag)
	case own.LogStalled && most(storing, func(h Hearing) bool { return h.Testimony.DiskWorks }):
		return "its disk has stalled, while those of other nodes work"
	}

	return ""
}

// most reports whether more than half of the hearings match.
func most(hearings []Hearing, match func(Hearing) bool) bool {
	return 2*len(slices.DeleteFunc(slices.Clone(hearings), match)) < len(hearings)
}

// A history is the time for which a node has seemed sick. Time in which it seems healthy takes off less than that, so that links
// which fail on and off count too.
type history time.Duration

const (
	sickFor = history(2 * time.Second)
	// The limit for one examination keeps a single pause from sufficing.
	mostPerExam = sickFor * 3 / 4
	forgiven    = history(ExamEvery / 4)
)

// add returns the history after one more examination.
func (h history) add(sick bool, hearings []Hearing) history {
	if !sick {
		return max(h-forgiven, 0)
	}

	slowest := slices.MaxFunc(hearings, func(a, b Hearing) int { return cmp.Compare(a.Trip, b.Trip) })

	return min(h+min(history(ExamEvery+slowest.Trip), mostPerExam), sickFor)
}

func (h history) suffices() bool { return h >= sickFor }
