package witness

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
)

const (
	quick = time.Millisecond
	slow  = 1200 * time.Millisecond
)

func TestWireFormat(t *testing.T) {
	t.Parallel()

	wiretest.Message(t, "question", &Question{Suspect: handoff.Peer{Node: segue.NodeID{1}, Inc: 2}})
	wiretest.Message(t, "testimony", &Testimony{
		Own: Condition{StoreFault: "full", StoreLag: 1, Sick: true, Stores: true, LastCommit: 4}, Inc: 3, Took: 2, Reached: true,
	})
}

// heard describes a witness that answers after a round trip, and needs the time onward to reach the suspect.
func heard(trip, onward time.Duration, own Condition) hearing {
	return hearing{trip: trip, testimony: &Testimony{Own: own, Took: min(onward, slowTrip), Reached: onward < slowTrip}}
}

func TestMirrorIsConvictedOnlyByANearWitness(t *testing.T) {
	t.Parallel()

	for name, c := range map[string]struct {
		hearing hearing
		want    bool
	}{
		"the mirror is slow":    {heard(quick, slow, Condition{}), true},
		"only the link is slow": {heard(quick, quick, Condition{}), false},
		"this node is slow":     {heard(slow, quick, Condition{}), false},
		"everything is slow":    {heard(slow, slow, Condition{}), false},
		"the witness fails":     {hearing{trip: quick}, false},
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
		probed   = hearing{trip: quick, testimony: &Testimony{Own: well, DiskWorks: true}}
		timedOut = hearing{trip: examTimeout}
	)

	for name, c := range map[string]struct {
		own      Condition
		hearings []hearing
		sick     bool
	}{
		"all is well":                {well, []hearing{near, near}, false},
		"all its links are slow":     {well, []hearing{far, far}, true},
		"one is slow and one is cut": {well, []hearing{far, timedOut}, true},
		"one link is slow":           {well, []hearing{far, near}, false},
		"no witness answers":         {well, []hearing{timedOut, timedOut}, false},
		"all links are slow":         {well, []hearing{heard(slow, slow, well), heard(slow, slow, well)}, false},
		"its disk is full":           {full, []hearing{near, near}, true},
		"two disks are full":         {full, []hearing{near, heard(quick, quick, full)}, false},
		"its disk stalls":            {lagging, []hearing{near, near}, true},
		"all disks are slow":         {lagging, []hearing{slowDisk, near}, false},
		"the other disks are idle":   {lagging, []hearing{idle, idle}, false},
		"its mirror keeps up":        {lagging, []hearing{idle, near}, true},
		"all hosts are full":         {full, []hearing{keeper, keeper, heard(quick, quick, full)}, false},
		"another node has yielded":   {full, []hearing{near, heard(quick, quick, Condition{Stores: true, Sick: true})}, false},
		"a witness has left":         {full, []hearing{near, {trip: quick}}, true},
		"its log stalls":             {logStuck, []hearing{probed, probed}, true},
		"other logs stall too":       {logStuck, []hearing{probed, near}, false},
		"only its reads are slow":    {Condition{Stores: true, ReadLag: time.Minute}, []hearing{near, near}, false},
		"there is no witness":        {full, nil, false},
	} {
		if why := diagnose(c.own, c.hearings); (why != "") != c.sick {
			t.Errorf("%s: diagnosis %q, want sick = %t", name, why, c.sick)
		}
	}
}

func TestOnePauseIsNoSicknessButARecurringOneIs(t *testing.T) {
	t.Parallel()

	paused := []hearing{{trip: time.Minute}}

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

	from := func(witness byte, trip, onward time.Duration) hearing {
		h := heard(trip, onward, Condition{})
		h.witness = segue.NodeID{witness}

		return h
	}

	first := []hearing{from(1, slow, quick), from(2, quick, quick)}
	other := []hearing{from(1, quick, quick), from(2, slow, quick)}

	for name, c := range map[string]struct {
		earlier int // examinations in which the first link is slow
		last    []hearing
		after   time.Duration
		lossy   bool
	}{
		"the other link is slow next": {lateTrips - 1, other, time.Second, true},
		"it may be chance":            {lateTrips - 2, other, time.Second, false},
		"much later":                  {lateTrips, other, lossWindow, false},
		"it is always the same link":  {lateTrips, first, time.Second, false},
		"other links are slow too":    {lateTrips, []hearing{from(1, quick, slow), from(2, slow, quick)}, time.Second, false},
	} {
		var log tripLog

		now := time.Now()
		for range c.earlier {
			log.diagnose(first, now)
		}

		if why := log.diagnose(c.last, now.Add(c.after)); (why != "") != c.lossy {
			t.Errorf("%s: diagnosis %q, want lossy = %t", name, why, c.lossy)
		}
	}
}

func TestLinksAreSuspectedBeforeADiagnosis(t *testing.T) {
	t.Parallel()

	const late = slowTrip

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
			hearings [2]hearing
		)

		for i := range hearings {
			hearings[i] = heard(c.trips[i], c.onward[i], Condition{})
			hearings[i].witness = segue.NodeID{byte(i)}
		}

		now := time.Now()
		log.diagnose(hearings[:], now)

		if got := log.suspicious(now.Add(c.after)); got != c.suspicious {
			t.Errorf("%s: suspicious() = %t, want %t", name, got, c.suspicious)
		}
	}
}

func TestExaminationWaitsForOneUsefulAnswer(t *testing.T) {
	t.Parallel()

	for name, c := range map[string]struct{ trip, onward, want time.Duration }{
		"a quick answer":                {quick, quick, examSuffices},
		"a late answer":                 {3 * time.Second, quick, 3 * time.Second},
		"the witness reaches no others": {quick, slow, examTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()

				hearAll(t.Context(), make([]handoff.Peer, 2), func(ctx context.Context, i int) hearing {
					if i == 0 && clock.Pause(ctx, c.trip) {
						return heard(c.trip, c.onward, Condition{})
					}

					clock.Pause(ctx, examTimeout)

					return hearing{trip: time.Since(began)}
				})

				if took := time.Since(began); took != c.want {
					t.Errorf("with one silent witness, the examination took %v, want %v", took, c.want)
				}
			})
		})
	}
}
