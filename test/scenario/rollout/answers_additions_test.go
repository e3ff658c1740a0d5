//go:build scenarios

package rollout_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

// The state and a value of a diary, without and with hints.
type (
	diary      struct{ Log node.EventLog[money] }
	hintedLine struct {
		Cents int64
		Hint  string
	}
	hintedDiary struct{ Log node.EventLog[hintedLine] }

	diaryPage struct {
		Lines  []money
		ByName map[string]*money
	}
	hintedPage struct {
		Hint   string
		Lines  []hintedLine
		ByName map[string]*hintedLine
	}
)

func ignore[S, M any](*node.Turn, *S, M) (struct{}, error) { return struct{}{}, nil }

// writeTwice starts a release, and calls its handler "write" on a new process and on an existing one.
func writeTwice[R any](t *testing.T, kinds ...node.Kind) *seguetest.Cluster {
	t.Helper()

	c := testcluster.Volatile(seguetest.New(t))
	n := c.Start(node.Config{Release: "1.0.0", Kinds: kinds, Shards: 2})

	for i := range int64(2) {
		if _, err := node.Call[R](t.Context(), n.Node, "diary/1", open{i}); err != nil {
			t.Fatal(err)
		}
	}

	return c
}

// effects returns a release that does something besides setting the timer "tick". With extra, it also has the
// handler "extra" and the kind "archive".
func effects(extra bool, also func(t *node.Turn, second bool) error) []node.Kind {
	options := []node.KindOption{
		node.Pure(), node.On("tick", ignore[money, reminder]),
		node.On("write", func(t *node.Turn, _ *money, m open) (struct{}, error) {
			if m.N == 0 {
				return struct{}{}, errors.Join(t.After("tick", time.Hour, reminder{}), also(t, false))
			}

			return struct{}{}, also(t, true)
		}),
	}
	state := schema.MustDefine[money]("diary", 1)

	if !extra {
		return []node.Kind{node.NewKind(state, options...)}
	}

	return []node.Kind{
		node.NewKind(state, append(options, node.On("extra", ignore[money, ticket]))...),
		node.NewKind(schema.MustDefine[money]("archive", 1), node.On("tick", ignore[money, reminder])),
	}
}

func TestEffectsForHandlersOfOneReleaseAreNotCompared(t *testing.T) {
	t.Parallel()

	without := effects(false, func(*node.Turn, bool) error { return nil })

	for name, tt := range map[string]struct {
		also func(t *node.Turn, second bool) error
		want string
	}{
		"timer that is set and canceled": {also: func(t *node.Turn, second bool) error {
			if second {
				t.Cancel("extra")

				return nil
			}

			return t.After("extra", time.Hour, ticket{})
		}},
		"timer that is canceled in its turn": {also: func(t *node.Turn, _ bool) error {
			defer t.Cancel("extra")

			return t.After("extra", time.Hour, ticket{})
		}},
		"messages": {also: func(t *node.Turn, _ bool) error {
			return errors.Join(t.Send("diary/2", ticket{}), t.Send("archive/1", reminder{}))
		}},
		"message for a shared handler": {want: "diary.write:sends", also: func(t *node.Turn, _ bool) error {
			return errors.Join(t.Send("diary/2", ticket{}), t.Send("diary/2", reminder{}))
		}},
		"cancellation for a shared handler": {want: "diary.write:timers", also: func(t *node.Turn, second bool) error {
			if second {
				t.Cancel("tick")
			}

			return nil
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			with := effects(true, tt.also)

			for direction, pair := range map[string][2][]node.Kind{"added": {without, with}, "removed": {with, without}} {
				synctest.Test(t, func(t *testing.T) {
					c := writeTwice[struct{}](t, pair[0]...)
					c.Advance(time.Second)

					if r, got := compareWith(t, c, pair[1]...); got != tt.want {
						t.Errorf("%s: differences are %q, want %q: %+v", direction, got, tt.want, r)
					}
				})
			}
		})
	}
}

func TestNewTimerThatReplacesAnotherDiffers(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		c := writeTwice[struct{}](t, effects(false, func(*node.Turn, bool) error { return nil })...)

		r, got := compareWith(t, c, effects(true, func(t *node.Turn, second bool) error {
			if !second {
				return nil
			}

			return t.After("tick", time.Hour, ticket{})
		})...)
		if got != "diary.write:timers" {
			t.Errorf("differences are %q: %+v", got, r)
		}
	})
}

// spreading returns a release whose handler "write" appends an event, and uses a value as its reply, in a timer and in a
// sent message. The ops lead to the value and the event from those of the previous release.
func spreading[S, E, V any](log func(*S) *node.EventLog[E], event E, value V, valueOps, eventOps []schema.Op, marks ...string) node.Kind {
	var stateSteps, eventSteps, valueSteps []schema.Part

	if eventOps != nil {
		stateSteps = append(stateSteps, schema.Lens(1, "Hints.", node.EachEvent("Log", eventOps...)))
		eventSteps = append(eventSteps, schema.Lens(1, "Hints.", eventOps...))
		valueSteps = append(valueSteps, schema.Lens(1, "Hints.", valueOps...))
	}

	state := schema.MustDefine[S]("diary", schema.Version(1+len(stateSteps)), stateSteps...)
	events := node.DeclareStream[E](state, "log", node.MessageSteps(eventSteps...))
	tick := node.Declare[V, struct{}](state, "tick", node.MessageSteps(valueSteps...), node.MustUnderstand(marks...))

	return node.NewKind(state, node.Pure(), events.In(log, node.Retention{Count: 10}), tick.On(ignore[S, V]),
		node.On("write", func(t *node.Turn, s *S, _ open) (V, error) {
			return value, errors.Join(events.Append(t, s, event), tick.After(t, s, "tick", time.Hour, value), tick.Send(t, "2", value))
		}, node.ReplySteps(valueSteps...)))
}

func TestFieldsOfOneReleaseAreNotCompared(t *testing.T) {
	t.Parallel()

	everywhere := func(op schema.Op) []schema.Op {
		return []schema.Op{op, schema.Each("Lines", op), schema.EachValue("ByName", op)}
	}
	add, drop := schema.Add("Hint", ""), schema.Drop("Hint", "")

	plainLog := func(d *diary) *node.EventLog[money] { return &d.Log }
	hintedLog := func(d *hintedDiary) *node.EventLog[hintedLine] { return &d.Log }
	plainOf := func(cents int64) diaryPage { return diaryPage{[]money{{cents}}, map[string]*money{"a": {1}}} }
	line := hintedLine{1, "hint"}
	hintedOf := func(cents int64) hintedPage {
		return hintedPage{"hint", []hintedLine{{cents, "hint"}}, map[string]*hintedLine{"a": &line}}
	}

	const changed = "diary.write:reply.Lines[].Cents diary.write:sends[].message.Lines[].Cents diary.write:timers[].message.Lines[].Cents"

	check := func(t *testing.T, c *seguetest.Cluster, name string, next node.Kind, want string) {
		t.Helper()

		if r, got := compareWith(t, c, next); got != want {
			t.Errorf("%s: differences are %q, want %q: %+v", name, got, want, r)
		}
	}
	empty := spreading(plainLog, money{1}, struct{}{}, nil, nil)

	synctest.Test(t, func(t *testing.T) {
		c := writeTwice[diaryPage](t, spreading(plainLog, money{1}, plainOf(1), nil, nil))

		check(t, c, "added", spreading(hintedLog, line, hintedOf(1), everywhere(add), []schema.Op{add}, "Hint", "Lines"), "")
		check(t, c, "added and changed", spreading(hintedLog, line, hintedOf(2), everywhere(add), []schema.Op{add}, "Hint"), changed)
		check(t, c, "all dropped", empty, "")
	})

	synctest.Test(t, func(t *testing.T) {
		c := writeTwice[hintedPage](t, spreading(hintedLog, line, hintedOf(1), nil, nil))

		check(t, c, "dropped", spreading(plainLog, money{1}, plainOf(1), everywhere(drop), []schema.Op{drop}), "")
		check(t, c, "dropped and changed", spreading(plainLog, money{1}, plainOf(2), everywhere(drop), []schema.Op{drop}), changed)
	})

	synctest.Test(t, func(t *testing.T) {
		check(t, writeTwice[struct{}](t, empty), "first fields", spreading(plainLog, money{1}, plainOf(1), nil, nil), "")
	})
}
