package host

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
)

// A timer that was due when its node died is retried once, even if its process moves first. It is given up only if
// the retrying node dies too.
func TestTimersOfTheDead(t *testing.T) {
	t.Parallel()

	type state struct{ N int64 }

	const (
		moves = false
		dies  = true
		id    = "a\xff" // any bytes
	)

	alarm := testKind(schema.MustDefine[state]("alarm", 1),
		testOn("ring", func(*Turn, *state, state) (struct{}, error) { return struct{}{}, nil }))

	for name, tt := range map[string]struct {
		message string
		comes   []bool // for each arrival, whether the previous node died
		want    []string
	}{
		"usual":                 {"ring", []bool{moves, moves}, []string{"fires", "fires"}},
		"one death":             {"ring", []bool{dies}, []string{"is tried"}},
		"two deaths":            {"ring", []bool{dies, dies}, []string{"is tried", "is given up"}},
		"a move between them":   {"ring", []bool{dies, moves, dies}, []string{"is tried", "is tried", "is given up"}},
		"waits for its release": {"later", []bool{dies, dies, dies}, []string{"fires", "fires", "fires"}},
	} {
		record := handoff.Record{Kind: "alarm", Codec: handoff.CodecNone, Timers: []handoff.Timer{{ID: id, Body: handoff.Body{Name: tt.message}}}}

		for i, died := range tt.comes {
			given := 0
			h := &Host{
				now: func() int64 { return 1 }, log: slog.New(slog.DiscardHandler),
				RetryTimers: func(segue.Address) {}, TimerDropped: func() { given++ },
			}
			h.timers = newTimers(h.now, nil)
			h.size(1)

			p := &process{kind: &alarm}
			h.inherit(p, &handoff.Effect{Died: died})
			h.adopt(p, &record)

			got := "fires"

			switch x := p.timers[id]; {
			case x == nil:
				got = "is lost"
			case x.abandoned:
				got = "is given up"
			case h.holds(p, x):
				got = "waits"
			}

			if got == "waits" {
				res := h.attempt(p, &handoff.Effect{Request: &handoff.Request{}}, &Attempt{})
				if timer, err := DecodeTimerID(&res.Reply.Body); err == nil && timer == id && !h.holds(p, p.timers[id]) {
					got = "is tried"
				}
			}

			if got != tt.want[i] || (given > 0) != (got == "is given up") {
				t.Errorf("%s: at node %d the timer %s, want that it %s; %d were given up", name, i+2, got, tt.want[i], given)
			}

			record.Ext = p.Notes()
		}
	}
}

// Suspected timers with equal deadlines are tried in the order in which they were set.
func TestEqualSuspectsKeepTheirOrder(t *testing.T) {
	t.Parallel()

	h, p := &Host{timers: newTimers(func() int64 { return 1 }, nil)}, &process{}
	ids := strings.Fields("h c f a g d b e")

	for _, id := range ids {
		h.putTimer(p, &timer{id: id, held: true})
	}

	for _, want := range ids {
		res := h.attempt(p, &handoff.Effect{Request: &handoff.Request{}}, &Attempt{})
		if got, err := DecodeTimerID(&res.Reply.Body); got != want || err != nil {
			t.Fatalf("the next attempt is that of %q (%v), want %q", got, err, want)
		}

		h.removeTimer(p, want)
	}
}

func TestGoldenOfRisks(t *testing.T) {
	t.Parallel()

	message := handoff.ClientID{handoff.ClientOnce, 1}

	wiretest.Message(t, "risk", &Attempt{Message: message, Note: []byte{1, 2}})
}
