package record

import (
	"testing"
	"time"
)

func TestLanesBeyondTheLimit(t *testing.T) {
	var table Table

	limits := Limits{Lanes: 16}.WithDefaults()
	next := byte(0)

	// fill returns how many new lanes of a node are admitted at one time.
	fill := func(node byte, now time.Duration) (n int) {
		for ; n < 100; n++ {
			next++

			r := Request{Client: ClientID{0: ClientLane, 8: node, 15: next}, N: 1, Base: 1}
			if got, _ := table.Admit(&r, int64(now), &limits); got != AdmitRun {
				break
			}

			table.Put(entry(r.Client, 1, now, 1), &limits)
		}

		return n
	}

	first, other := fill(1, 0), fill(2, 0)
	if later := fill(1, laneActive); first != 16 || other != 2 || later != 16 {
		t.Errorf("admitted %d lanes, %d of another node and %d a second later, want 16, 2 and 16", first, other, later)
	}

	for _, e := range table.Entries() {
		if got, _ := table.Admit(&Request{Client: e.Client, N: 1, Base: 1}, int64(Retention)-1, &limits); got != AdmitDuplicate {
			t.Errorf("a retry of lane %x: admit = %d, want duplicate", e.Client, got)
		}
	}

	if n := len(table.Entries()); n != 34 {
		t.Errorf("%d lanes are remembered, want all 34", n)
	}
}
