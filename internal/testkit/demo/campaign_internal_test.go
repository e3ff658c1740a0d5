package demo

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue/examples/donation/ledger"
)

// told returns a campaign with acknowledged donations 1 to 3 and offers 1 and 2. The outcome of donation 4 is
// unknown.
func told() *campaign {
	c := &campaign{key: "c"}

	for _, acked := range []bool{true, true, true, false} {
		c.settle(&c.donations, c.take(&c.donations), acked)
	}

	for range 2 {
		c.settle(&c.offers, c.takeOffer(time.Unix(1, 0), time.Unix(0, 0)), true)
	}

	return c
}

func numbers(ns ...uint64) ledger.Ledger {
	var l ledger.Ledger
	for _, n := range ns {
		_ = l.Add(n)
	}

	return l
}

func sum(ids ...uint64) int64 {
	total := int64(0)
	for _, id := range ids {
		total += cents(id)
	}

	return total
}

func TestJudge(t *testing.T) {
	t.Parallel()

	fine := verdict{writes: Writes{Acknowledged: 5}, timers: Timers{Set: 2, Fired: 2}}

	for name, c := range map[string]struct {
		h    history
		want func(v *verdict)
	}{
		"all is there": {
			history{Cents: sum(1, 2, 3), Donated: numbers(1, 2, 3), Expired: numbers(1, 2)}, func(*verdict) {},
		},
		"so is what nobody was told about": {
			history{Cents: sum(1, 2, 3, 4), Donated: numbers(1, 2, 3, 4), Expired: numbers(1, 2)}, func(*verdict) {},
		},
		"a donation is lost": {
			history{Cents: sum(1, 3), Donated: numbers(1, 3), Expired: numbers(1, 2)}, func(v *verdict) { v.writes.Lost = 1 },
		},
		"another one does not make up for it": {
			history{Cents: sum(1, 3, 4), Donated: numbers(1, 3, 4), Expired: numbers(1, 2)}, func(v *verdict) { v.writes.Lost = 1 },
		},
		"everything is lost": {
			history{}, func(v *verdict) { v.writes.Lost, v.timers.Fired = 5, 0 },
		},
		"a donation came twice": {
			history{Cents: sum(1, 2, 3), Donated: numbers(1, 2, 3, 2), Expired: numbers(1, 2)},
			func(v *verdict) { v.writes.Duplicated = 1 },
		},
		"a donation that was never sent": {
			history{Cents: sum(1, 2, 3), Donated: numbers(1, 2, 3, 5), Expired: numbers(1, 2)},
			func(v *verdict) { v.writes.Duplicated = 1 },
		},
		"money is lost": {
			history{Cents: sum(1, 2, 3) - 1, Donated: numbers(1, 2, 3), Expired: numbers(1, 2)},
			func(v *verdict) { v.writes.Lost = 1 },
		},
		"money is doubled": {
			history{Cents: sum(1, 2, 3, 3), Donated: numbers(1, 2, 3), Expired: numbers(1, 2)},
			func(v *verdict) { v.writes.Duplicated = 1 },
		},
		"an offer is lost": {
			history{Cents: sum(1, 2, 3), Donated: numbers(1, 2, 3), Expired: numbers(2)},
			func(v *verdict) { v.writes.Lost, v.timers.Fired = 1, 1 },
		},
		"an offer does not end": {
			history{Cents: sum(1, 2, 3), Donated: numbers(1, 2, 3), Offers: []uint64{1}, Expired: numbers(2)},
			func(v *verdict) { v.timers.Fired, v.timers.Lost = 1, 1 },
		},
		"an offer ends twice": {
			history{Cents: sum(1, 2, 3), Donated: numbers(1, 2, 3), Expired: numbers(1, 2, 2)},
			func(v *verdict) { v.timers.Duplicated = 1 },
		},
		"an offer stands and ended": {
			history{Cents: sum(1, 2, 3), Donated: numbers(1, 2, 3), Offers: []uint64{2}, Expired: numbers(1, 2)},
			func(v *verdict) { v.writes.Duplicated, v.timers.Lost = 1, 1 },
		},
	} {
		want := fine
		c.want(&want)

		if diff := cmp.Diff(want, told().judge(&c.h), cmp.AllowUnexported(verdict{})); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

// Donations 1 and 2 were granted, 3 may have been, and 4 was made.
func TestJudgeGrants(t *testing.T) {
	t.Parallel()

	c := &campaign{}
	for _, acked := range []bool{true, true, false} {
		c.settleGrant(c.take(&c.donations), acked)
	}

	c.settle(&c.donations, c.take(&c.donations), true)

	if c.acked() != 1 {
		t.Errorf("%d donations must be there at once, want 1", c.acked())
	}

	for name, tt := range map[string]struct {
		there     []uint64
		isSettled bool
		want      verdict
	}{
		"all arrived":        {[]uint64{4, 2, 1}, true, verdict{messages: Messages{Arrived: 2}}},
		"so did the third":   {[]uint64{1, 2, 3, 4}, true, verdict{messages: Messages{Arrived: 2}}},
		"one is missing":     {[]uint64{1, 3, 4}, false, verdict{messages: Messages{Arrived: 1, Lost: 1}}},
		"one came twice":     {[]uint64{1, 2, 4, 2}, true, verdict{messages: Messages{Arrived: 2, Duplicated: 1}}},
		"a write is missing": {[]uint64{1, 2}, true, verdict{messages: Messages{Arrived: 2}, writes: Writes{Lost: 1}}},
		"a write came twice": {[]uint64{1, 2, 4, 4}, true, verdict{messages: Messages{Arrived: 2}, writes: Writes{Duplicated: 1}}},
		"nothing of it came": {nil, false, verdict{messages: Messages{Lost: 2}, writes: Writes{Lost: 1}}},
	} {
		h := history{Donated: numbers(tt.there...)}
		for _, r := range h.Donated.Ranges {
			for id := r.First; id <= r.Last; id++ {
				h.Cents += cents(id)
			}
		}

		tt.want.writes.Acknowledged, tt.want.messages.Sent = 1, 2

		if diff := cmp.Diff(tt.want, c.judge(&h), cmp.AllowUnexported(verdict{})); diff != "" || c.isSettled(&h) != tt.isSettled {
			t.Errorf("%s: at rest %v, want %v; (-want +got):\n%s", name, c.isSettled(&h), tt.isSettled, diff)
		}
	}
}

func TestOffersDoNotPileUp(t *testing.T) {
	t.Parallel()

	c := &campaign{}
	now := time.Unix(1000, 0)

	for i, o := range []struct {
		now  time.Time
		want uint64
	}{{now, 1}, {now.Add(time.Second), 0}, {now.Add(2 * time.Second), 2}} {
		if got := c.takeOffer(o.now, o.now.Add(2*time.Second)); got != o.want {
			t.Errorf("offer %d has id %d, want %d", i, got, o.want)
		}
	}
}
