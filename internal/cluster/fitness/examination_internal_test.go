package fitness

import (
	"cmp"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
)

const (
	quick = time.Millisecond
	slow  = 1200 * time.Millisecond
)

func same(a, b segue.NodeID) bool { return a == b }

// heard describes a witness that answers after a round trip, and needs the time onward to reach the suspect.
func heard(trip, onward time.Duration, own Condition) Hearing {
	return Hearing{Trip: trip, Testimony: &Testimony{Own: own, Took: min(onward, SlowTrip), Reached: onward < SlowTrip}}
}

func TestMirrorIsConvictedOnlyByANearWitness(t *testing.T) {
	t.Parallel()

	for name, c := range map[string]struct {
		hearing Hearing
		want    bool
	}{
		"the mirror is slow":    {heard(quick, slow, Condition{}), true},
		"only the link is slow": {heard(quick, quick, Condition{}), false},
		"this node is slow":     {heard(slow, quick, Condition{}), false},
		"everything is slow":    {heard(slow, slow, Condition{}), false},
		"the witness fails":     {Hearing{Trip: quick}, false},
	} {
		if got := c.hearing.convicts(); got != c.want {
			t.Errorf("%s: convicts = %t, want %t", name, got, c.want)
		}
	}
}

func TestNodeIsSickOnlyAmongHealthyOnes(t *testing.T) {
	t.Parallel()

	var (
		well     = Condition{Stores: true, LastCommit: quick}
		full     = Condition{Stores: true, StoreFault: "full"}
		lagging  = Condition{Stores: true, StoreLag: sickLag}
		idle     = heard(quick, quick, Condition{Stores: true})
		keeper   = heard(quick, quick, Condition{})
		slowDisk = heard(quick, quick, Condition{Stores: true, LastCommit: time.Second})
		near     = heard(quick, quick, well)
		far      = heard(slow, quick, well)
		logStuck = Condition{Stores: true, LogStalled: true}
		probed   = Hearing{Trip: quick, Testimony: &Testimony{Own: well, DiskWorks: true}}
		timedOut = Hearing{Trip: 4 * time.Second}
	)

	for name, c := range map[string]struct {
		own      Condition
		hearings []Hearing
		sick     bool
	}{
		"all is well":                {well, []Hearing{near, near}, false},
		"all its links are slow":     {well, []Hearing{far, far}, true},
		"one is slow and one is cut": {well, []Hearing{far, timedOut}, true},
		"one link is slow":           {well, []Hearing{far, near}, false},
		"no witness answers":         {well, []Hearing{timedOut, timedOut}, false},
		"all links are slow":         {well, []Hearing{heard(slow, slow, well), heard(slow, slow, well)}, false},
		"its disk is full":           {full, []Hearing{near, near}, true},
		"two disks are full":         {full, []Hearing{near, heard(quick, quick, full)}, false},
		"its disk stalls":            {lagging, []Hearing{near, near}, true},
		"all disks are slow":         {lagging, []Hearing{slowDisk, near}, false},
		"the other disks are idle":   {lagging, []Hearing{idle, idle}, false},
		"its mirror keeps up":        {lagging, []Hearing{idle, near}, true},
		"all hosts are full":         {full, []Hearing{keeper, keeper, heard(quick, quick, full)}, false},
		"another node has yielded":   {full, []Hearing{near, heard(quick, quick, Condition{Stores: true, Sick: true})}, false},
		"a witness has left":         {full, []Hearing{near, {Trip: quick}}, true},
		"its log stalls":             {logStuck, []Hearing{probed, probed}, true},
		"other logs stall too":       {logStuck, []Hearing{probed, near}, false},
		"only its reads are slow":    {Condition{Stores: true, ReadLag: time.Minute}, []Hearing{near, near}, false},
		"there is no witness":        {full, nil, false},
	} {
		if why := cmp.Or(diagnoseStore(c.own, c.hearings), diagnoseLinks(c.hearings)); (why != "") != c.sick {
			t.Errorf("%s: diagnosis %q, want sick = %t", name, why, c.sick)
		}
	}
}

func TestOnePauseIsNoSicknessButARecurringOneIs(t *testing.T) {
	t.Parallel()

	paused := []Hearing{{Trip: time.Minute}}

	h := history(0).add(true, paused)
	if h.suffices() {
		t.Error("a single examination suffices")
	}

	h = h.add(false, nil).add(false, nil).add(true, paused)
	if !h.suffices() {
		t.Errorf("history = %v after a second pause; want it to suffice", time.Duration(h))
	}

	for range 16 {
		h = h.add(false, nil)
	}

	if h != 0 {
		t.Errorf("history = %v after eight healthy seconds; want 0", time.Duration(h))
	}
}

func TestLinksAreLossyIfSeveralAreSlowInTurn(t *testing.T) {
	t.Parallel()

	from := func(witness byte, trip, onward time.Duration) Hearing {
		h := heard(trip, onward, Condition{})
		h.Witness = segue.NodeID{witness}

		return h
	}

	first := []Hearing{from(1, slow, quick), from(2, quick, quick)}
	other := []Hearing{from(1, quick, quick), from(2, slow, quick)}

	for name, c := range map[string]struct {
		earlier int // examinations in which the first link is slow
		last    []Hearing
		after   time.Duration
		lossy   bool
	}{
		"the other link is slow next": {lateTrips - 1, other, time.Second, true},
		"it may be chance":            {lateTrips - 2, other, time.Second, false},
		"much later":                  {lateTrips, other, lossWindow, false},
		"it is always the same link":  {lateTrips, first, time.Second, false},
		"other links are slow too":    {lateTrips, []Hearing{from(1, quick, slow), from(2, slow, quick)}, time.Second, false},
	} {
		var log tripLog

		now := time.Now()
		for range c.earlier {
			log.diagnose(same, first, now)
		}

		if why := log.diagnose(same, c.last, now.Add(c.after)); (why != "") != c.lossy {
			t.Errorf("%s: diagnosis %q, want lossy = %t", name, why, c.lossy)
		}
	}
}

func TestLinksAreSuspectedBeforeADiagnosis(t *testing.T) {
	t.Parallel()

	const late = SlowTrip

	for name, c := range map[string]struct {
		trips, onward [2]time.Duration
		after         time.Duration
		suspicious    bool
	}{
		"two links are late":         {[2]time.Duration{late, slow}, [2]time.Duration{quick, quick}, time.Second, true},
		"they were late long ago":    {[2]time.Duration{late, slow}, [2]time.Duration{quick, quick}, suspicionWindow, false},
		"this node is only far away": {[2]time.Duration{late, late}, [2]time.Duration{quick, quick}, time.Second, false},
		"one link is late":           {[2]time.Duration{quick, slow}, [2]time.Duration{quick, quick}, time.Second, false},
		"another link is late too":   {[2]time.Duration{late, slow}, [2]time.Duration{quick, late}, time.Second, false},
		"the whole network is slow":  {[2]time.Duration{slow, slow}, [2]time.Duration{slow, slow}, time.Second, false},
	} {
		var (
			log      tripLog
			hearings [2]Hearing
		)

		for i := range hearings {
			hearings[i] = heard(c.trips[i], c.onward[i], Condition{})
			hearings[i].Witness = segue.NodeID{byte(i)}
		}

		now := time.Now()
		log.diagnose(same, hearings[:], now)

		if got := log.suspicious(now.Add(c.after)); got != c.suspicious {
			t.Errorf("%s: suspicious() = %t, want %t", name, got, c.suspicious)
		}
	}
}
