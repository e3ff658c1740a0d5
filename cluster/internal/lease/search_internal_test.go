package lease

import (
	"maps"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

const (
	searchLease = 5 * time.Second
	shortLease  = 2 * time.Second
	step        = time.Second
)

// A flaw is a deliberate misuse of a Holder or a Grantor, which the search must notice.
type flaw string

const (
	noFlaw           flaw = ""
	evictsUnleased   flaw = "force-leave considers only this leader's leases"
	countsFromReply  flaw = "the holder counts from the reply"
	suspendsOnExpiry flaw = "the leader suspends without revoking"
	declaresFirst    flaw = "the holder declares a short lease before it shortens its own"
	lengthens        flaw = "the holder lengthens its lease"
	slowClock        flaw = "the holder's clock is slower than the margin"
)

type stage uint8

const (
	idle stage = iota
	requested
	granted
)

type verdict uint8

const (
	undecided verdict = iota
	suspending
	fencing
)

// A world is one holder and the current leader. A deposed leader can neither commit nor confirm its leadership, so
// all that remains of it is a grant or a proposal in flight.
type world struct {
	flaw    flaw
	holder  *Holder
	grantor *Grantor
	member  ownership.Member

	holderNow, leaderNow int64

	renewal  stage
	sent     int64
	proposal verdict
	trace    *trace
}

type trace struct {
	action string
	before *trace
}

func (t *trace) String() string {
	if t == nil {
		return "start"
	}

	return t.before.String() + ", " + t.action
}

func (w *world) clone() *world {
	next := *w
	g, h := w.grantor, w.holder

	next.grantor = &Grantor{
		length: g.length, leading: g.leading, latest: g.latest, listened: g.listened, resetAt: g.resetAt,
		records: maps.Clone(g.records), dead: maps.Clone(g.dead), declared: g.declared, shortest: g.shortest,
	}
	next.holder = NewHolder(h.length)
	next.holder.sent = h.sent
	next.holder.end.Store(h.end.Load())

	return &next
}

// A state identifies a world by its ages, capped where no rule distinguishes them, so that the search ends.
type state struct {
	left, sent, heard, counted, unobserved time.Duration
	length, wait                           time.Duration

	renewal  stage
	proposal verdict
	record   record

	suspended, fenced, dead bool
}

func (w *world) state() state {
	g := w.grantor
	s := state{
		left: max(0, time.Duration(w.holder.end.Load()-w.holderNow)), unobserved: min(time.Duration(w.leaderNow-g.latest), step),
		renewal: w.renewal, proposal: w.proposal, suspended: w.member.Suspended, fenced: w.member.Fenced, dead: g.Dead(&w.member),
		length: w.holder.length, wait: g.waitFor(&w.member),
	}

	if w.renewal != idle {
		s.sent = min(time.Duration(w.holderNow-w.sent), searchLease)
	}

	r, known := g.records[w.member.Node]
	if known && r.resumed == w.member.Resumed {
		s.heard = min(time.Duration(w.leaderNow-r.heard), searchLease)
		s.counted = min(g.listened-max(r.listened, g.resetAt), searchLease)
		s.record = record{inc: r.inc, granted: r.granted, revoked: r.revoked, returned: r.returned}
	}

	s.record.fencing, s.record.evicted = r.fencing, r.evicted

	return s
}

// pass advances both clocks, the holder's at the lowest rate that the margin allows.
func (w *world) pass(d time.Duration) {
	w.leaderNow += int64(d)
	w.holderNow += int64(d * 9 / 10)

	if w.flaw == slowClock {
		w.holderNow -= int64(d / 10)
	}
}

func (w *world) propose(v verdict, allowed bool) {
	if allowed {
		w.proposal = max(w.proposal, v)
	}
}

var actions = []struct {
	name string
	do   func(w *world)
}{
	{"a second passes", func(w *world) {
		for range 5 {
			w.pass(step / 5)
			w.grantor.Silence(&w.member, w.leaderNow)
		}
	}},
	{"the leader pauses", func(w *world) { w.pass(step) }},
	{"request", func(w *world) { w.renewal, w.sent = requested, w.holderNow }}, // abandons an earlier request
	{"grant", func(w *world) {
		if w.renewal == requested && !w.member.Fenced && w.grantor.Grant(&w.member, w.leaderNow) == nil {
			w.renewal = granted
		}
	}},
	{"reply", func(w *world) {
		if w.renewal != granted {
			return
		}

		if w.flaw == countsFromReply {
			w.sent = w.holderNow
		}

		w.renewal = idle
		w.holder.Extend(w.sent, searchLease, w.holderNow)
	}},
	{"election", func(w *world) { // a proposal that survives it is committed before Lead
		w.proposal = undecided
		w.grantor = NewGrantor(searchLease)
		w.grantor.Lead(w.leaderNow)
	}},
	{"shorten", func(w *world) {
		if w.flaw == lengthens {
			w.holder.length = 2 * searchLease
		} else {
			w.holder.Shorten(shortLease)
		}
	}},
	{"the leader reads the note", func(w *world) { // a leader of an older version never takes this step
		wait := w.holder.Length()
		if w.flaw == declaresFirst {
			wait = shortLease
		}

		w.grantor.Declare(map[segue.Incarnation]time.Duration{w.member.Inc: wait})
	}},
	{"the note is evicted", func(w *world) { w.grantor.Declare(nil) }},
	{"hear", func(w *world) { w.grantor.Hear(&w.member, time.Hour, w.leaderNow) }},
	{"reset silence", func(w *world) { w.grantor.ResetSilence(w.leaderNow) }},
	{"suspend", func(w *world) {
		if w.flaw == suspendsOnExpiry {
			w.propose(suspending, w.grantor.expired(&w.member, w.leaderNow))
		} else if !w.member.Suspended {
			w.propose(suspending, w.grantor.RevokeToSuspend(&w.member, w.leaderNow))
		}
	}},
	{"fence", func(w *world) {
		_, ok := w.grantor.RevokeToFence(&w.member, searchLease, w.leaderNow)
		w.propose(fencing, ok)
	}},
	{"force-leave", func(w *world) {
		if w.flaw != evictsUnleased {
			w.grantor.Evict(&w.member, w.leaderNow)
		} else if !w.grantor.Leased(&w.member, w.leaderNow) {
			w.grantor.Certify(w.member.Node, w.member.Inc)
		}
	}},
	{"commit", func(w *world) {
		w.member.Suspended = w.member.Suspended || w.proposal == suspending
		w.member.Fenced = w.member.Fenced || w.proposal == fencing
		w.proposal = undecided
	}},
	{"readmit", func(w *world) {
		if w.member.Suspended && w.proposal == undecided {
			w.grantor.Readmit(&w.member, w.leaderNow)
		}
	}},
	{"resume", func(w *world) { // even an earlier leader's proposal can arrive at any time
		if w.member.Suspended {
			w.member.Suspended = false
			w.member.Resumed++
		}
	}},
}

// search visits every reachable state, and returns the shortest way to one in which a replaced holder serves.
func search(f flaw) (states int, violation *trace) {
	first := &world{
		flaw: f, holder: NewHolder(searchLease), grantor: NewGrantor(searchLease),
		member: ownership.Member{Node: segue.NodeID{1}, Inc: 7}, holderNow: int64(time.Minute), leaderNow: int64(time.Hour),
	}
	first.grantor.Lead(first.leaderNow)

	seen := map[state]bool{}

	for queue := []*world{first}; len(queue) > 0; queue = queue[1:] {
		for _, a := range actions {
			w := queue[0].clone()
			w.trace = &trace{a.name, w.trace}
			a.do(w)

			replaced := w.proposal != undecided || w.member.Suspended || w.member.Fenced
			if replaced && w.holder.Leased(w.holderNow) {
				return len(seen), w.trace
			}

			if s := w.state(); !seen[s] {
				seen[s] = true
				queue = append(queue, w)
			}
		}
	}

	return len(seen), nil
}

// No holder serves once any leader may have replaced it.
func TestSearch(t *testing.T) {
	states, violation := search(noFlaw)
	if violation != nil {
		t.Errorf("a replaced holder serves after: %v", violation)
	}

	t.Logf("%d states", states)
}

func TestSearchFindsFlaws(t *testing.T) {
	for _, f := range []flaw{evictsUnleased, countsFromReply, suspendsOnExpiry, slowClock, declaresFirst, lengthens} {
		_, violation := search(f)
		if violation == nil {
			t.Errorf("the search did not notice that %s", f)
		}

		t.Logf("%s: %v", f, violation)
	}
}
