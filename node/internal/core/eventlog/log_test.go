package eventlog_test

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/base/clustertime"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/node/internal/core/eventlog"
	"github.com/segue-cluster/segue/seguetest"
)

type event struct{ ID int }

// A history is a log with the positions of all events that it has ever had.
type history struct {
	log       *eventlog.Log[event]
	positions []eventlog.Position
}

func (h history) fork(t *rapid.T) history {
	copied := &eventlog.Log[event]{}

	text, err := h.log.Container().MarshalJSON()
	if err != nil || copied.Container().UnmarshalJSON(text) != nil {
		t.Fatalf("copy %s: %v", text, err)
	}

	return history{copied, slices.Clone(h.positions)}
}

// Logs are copied, as by moves and backups, and all copies grow. Each must recognize exactly its own past.
func TestForkedHistories(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		count := rapid.IntRange(1, 6).Draw(t, "retained")
		keep := rapid.SampledFrom([]eventlog.Retention{
			{Count: count}, {Bytes: int64(10 * count)}, {Age: time.Duration(count)*time.Second - time.Millisecond},
		}).Draw(t, "retention")
		all := []history{{log: &eventlog.Log[event]{}}, {log: &eventlog.Log[event]{}}}

		var issued []eventlog.Position

		for id := range 30 {
			h := &all[rapid.IntRange(0, len(all)-1).Draw(t, "history")]
			now := clustertime.Instant{Time: time.Unix(int64(len(h.positions)), 0)}
			h.log.Append(event{id}, eventlog.Stamp{Epoch: uint64(id + 1), Bytes: 10, Time: now}, keep)

			at, _ := h.log.Locate(eventlog.Start{End: true}, 0)
			if slices.Contains(issued, at) {
				t.Fatalf("two events have the position %v", at)
			}

			h.positions, issued = append(h.positions, at), append(issued, at)

			if rapid.Bool().Draw(t, "fork") {
				all = append(all, h.fork(t))
			}
		}

		for _, h := range all {
			for _, cursor := range issued {
				from, err := eventlog.ParseCursor(cursor.Cursor())
				at, reset := h.log.Locate(from, 0)
				i := slices.Index(h.positions, cursor)

				var got []eventlog.Position
				for p := range h.log.After(at) {
					got = append(got, p)
				}

				if want := h.positions[max(i+1, len(h.positions)-count):]; err != nil || reset != (i < 0) || !slices.Equal(got, want) {
					t.Fatalf("after %v: %v, reset %v, %v; want %v", cursor, got, reset, err, want)
				}
			}
		}
	})
}

type state struct {
	Log     node.EventLog[event]
	Members node.Members
}

func TestAppendChangesThreeEntries(t *testing.T) {
	t.Parallel()

	def := schema.MustDefine[state]("room", 1)
	events := node.DeclareStream[event](def, "events")
	turn := seguetest.NewTurn(t, "room/a", node.NewKind(def, events.In(func(s *state) *node.EventLog[event] { return &s.Log }, node.Retention{Count: 1000})))
	s, layout := &state{}, section.LayoutOf(reflect.TypeFor[state]())

	for id := range 1500 {
		layout.Follow(s, false)

		err := events.Append(turn.Turn, s, event{id})
		if changed, _ := layout.Waiting(s); err != nil || changed > 3 {
			t.Fatalf("append %d changed %d entries: %v", id, changed, err)
		}
	}

	if all := slices.Collect(s.Log.All()); s.Log.Len() != 1000 || all[0].ID != 500 || all[999].ID != 1499 {
		t.Errorf("the log has %d events, from %v", s.Log.Len(), all[0])
	}
}

// The fingerprints of users' states depend on this shape.
func TestStoredShape(t *testing.T) {
	t.Parallel()

	const want = "{Log:map[uint64]{Bytes?:int64;Epoch?:uint64;Event?:*{ID:int64};" +
		"Index?:*{Bytes:int64;Last:{Epoch:uint64;Number:uint64};Trimmed:[]{Epoch:uint64;Number:uint64}};Time?:int64};Members:map[string]uint8}"

	if got, err := schema.ShapeFor[state](); err != nil || got.String() != want {
		t.Errorf("shape = %s, %v", got, err)
	}
}

func TestDisputedClocksTrimNoEventEarly(t *testing.T) {
	t.Parallel()

	var log eventlog.Log[event]

	now := time.Unix(1e9, 0)

	for i, at := range []clustertime.Instant{
		{Time: now.Add(-time.Hour), Margin: clustertime.Margin{Ahead: time.Hour}},
		{Time: now},
		{Time: now.Add(time.Hour), Margin: clustertime.Margin{Behind: time.Hour}},
	} {
		log.Append(event{i}, eventlog.Stamp{Epoch: 1, Time: at}, eventlog.Retention{Age: time.Minute})

		if log.Len() != i+1 {
			t.Fatalf("the log has %d of %d events", log.Len(), i+1)
		}
	}
}
