//go:build scenarios

package service_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/stream"
)

func TestFollowersSurviveADeploy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))

		ctx := t.Context()
		v1, v2 := oldChat(plenty), newChat(plenty)
		old := c.Start(v1.Config)
		keeper, next := c.Start(keeperConfig()), c.Start(v2.Config)
		v1.post(t, old, 1)

		member := v1.lines.Client()
		member.Member = "ada"
		onOld := record(v1.lines.Follow(ctx, old.Node, "a", stream.Oldest))
		followers := []*transcript{
			record(v2.lines.Follow(ctx, next.Node, "a", stream.Oldest)),
			record(member.Follow(ctx, connect(t, next, old), "a", stream.Oldest)),
			record(v2.lines.Client().Follow(ctx, connect(t, keeper, old, next), "a", stream.Oldest)),
			record(itemsOf(get(t, keeper, "a/lines?event_version=1&member=bob"))), // one connection
		}

		said := int64(1)
		whileWriting := func(step func()) {
			var (
				writer sync.WaitGroup
				done   atomic.Bool
			)

			writer.Go(func() {
				for ; !done.Load(); time.Sleep(50 * time.Millisecond) {
					if _, err := v2.say.Call(ctx, next.Node, "a", say{"hi", 1}); err != nil {
						t.Error(err)
					}

					said++
				}
			})
			step()
			done.Store(true)
			writer.Wait()
			expectTranscripts(t, c, upTo(said), followers...)
		}

		whileWriting(func() { c.Rollout("2.0.0") })
		whileWriting(func() { c.Undo() })
		whileWriting(func() { c.Rollout("2.0.0") })
		whileWriting(func() {})

		before := said

		must(t, c.Stop(old))
		whileWriting(func() { c.Advance(2 * grace) })
		expectTranscripts(t, c, upTo(before)+" "+string(segue.ErrStopping.Code()), onOld)

		s, err := v2.summary.Call(ctx, next.Node, "a", struct{}{})
		if err != nil || len(s.Notices) != 2 || s.Notices[1].Left {
			t.Errorf("notices = %v, %v, want two joins", s.Notices, err)
		}
	})
}

func TestGapsAndResets(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))

		ctx, v := t.Context(), oldChat(node.Retention{Count: 3, Age: time.Minute})
		n := c.Start(v.Config)
		from := func(after stream.Cursor) []*transcript {
			return []*transcript{record(v.lines.Follow(ctx, n.Node, "a", after)), record(v.lines.Client().Follow(ctx, connect(t, n), "a", after))}
		}
		cursorOf := func(number int64) stream.Cursor {
			for item, err := range v.lines.Follow(ctx, n.Node, "a", stream.Oldest) {
				must(t, err)

				if item.Event.N == number {
					return item.Cursor
				}
			}

			return stream.Oldest
		}

		live := from(stream.Oldest)
		expectTranscripts(t, c, "not_found", live...)
		v.post(t, n, 2)

		var backup bytes.Buffer

		saved := cursorOf(2)
		_, err := c.Admin().Backup(ctx, &backup, nil)
		must(t, err)
		v.post(t, n, 1)
		expectTranscripts(t, c, "not_found 1 2 3", live...)

		discarded := cursorOf(3)
		_, err = c.Admin().Restore(ctx, bytes.NewReader(backup.Bytes()), int64(backup.Len()),
			admin.RestoreOptions{Select: &admin.RestoreSelection{Prefixes: []string{"room/a"}}}, nil)
		must(t, err)
		expectTranscripts(t, c, "not_found 1 2 3 reset 1 2", live...)

		v.post(t, n, 2)
		expectTranscripts(t, c, "reset 2 3 4", from(discarded)...)
		expectTranscripts(t, c, "3 4", from(saved)...)

		v.post(t, n, 5)
		expectTranscripts(t, c, "reset 7 8 9", from(discarded)...)
		expectTranscripts(t, c, "7 8 9", from(stream.Oldest)...)
		expectTranscripts(t, c, "not_found 1 2 3 reset 1 2 3 4 gap:2 7 8 9", live...)

		c.Advance(time.Minute)

		late := from(saved)
		expectTranscripts(t, c, "gap:7", late...)

		_, err = v.end.Call(ctx, n.Node, "a", struct{}{})
		must(t, err)
		expectTranscripts(t, c, "gap:7 not_found", late...)
		v.post(t, n, 10)
		expectTranscripts(t, c, "gap:7 not_found reset 8 9 10", late...)
		expectTranscripts(t, c, "bad_request", from("nonsense")...)
	})
}

func TestEventsOfARolledBackTurnAreNotDelivered(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))

		v := oldChat(node.Retention{Count: 2})
		n := c.Start(v.Config)
		v.post(t, n, 1)

		follower := record(v.lines.Follow(t.Context(), n.Node, "a", stream.Oldest))

		for _, text := range []string{"panic", strings.Repeat("x", 256<<10)} {
			if _, err := v.say.Call(t.Context(), n.Node, "a", say{text, 5}); err == nil {
				t.Fatalf("saying %.10s succeeded", text)
			}
		}

		v.post(t, n, 1)
		expectTranscripts(t, c, "1 2", follower)
	})
}

func TestSlowFollowerCatchesUpWithItsOwnCopies(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))

		v := newChat(plenty)
		n := c.Start(v.Config)
		v.post(t, n, 1)

		resume := make(chan struct{})
		following := func(wait func()) *transcript {
			return record(func(yield func(stream.Item[line], error) bool) {
				for item, err := range v.lines.Follow(t.Context(), n.Node, "a", stream.Oldest) {
					wait()

					if item.Event.Tags[0] != "new" {
						t.Error("followers share an event")
					}

					item.Event.Tags[0] = "changed"
					yield(item, err)
				}
			})
		}
		slow := following(func() { <-resume })
		fast := []*transcript{following(func() {}), following(func() {})}

		get(t, n, "a/lines") // never read
		c.Advance(time.Second)

		_, err := v.say.Call(t.Context(), n.Node, "a", say{strings.Repeat("x", 20_000), 100})
		must(t, err)
		expectTranscripts(t, c, upTo(101), fast...)
		close(resume)
		expectTranscripts(t, c, upTo(101), slow)
	})
}

func TestAnswersComparesEvents(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))

		keep := node.Retention{Count: 1000, Bytes: 1 << 20, Age: time.Hour}
		v := oldChat(keep)
		n := c.Start(v.Config)

		for range 150 {
			v.post(t, n, 7)
		}

		must(t, n.Attach(t.Context(), "room/a", "ada"))

		same := oldChat(keep).Config
		same.Release = "1.0.1"
		wrong := defineChat("3.0.0", lineChanges(), keep, func(n int64, text string) line { return line{N: n, Body: text + "!"} })

		for _, cfg := range []node.Config{same, newChat(keep).Config, wrong.Config} {
			c.Start(cfg)

			want := admin.AnswersPass
			if cfg.Release == wrong.Release {
				want = admin.AnswersFail
			}

			c.Advance(5 * time.Second)

			got, err := c.Admin().Rehearse(t.Context(), admin.RehearsalRequest{To: cfg.Release}, nil)
			if err != nil || got.Answers.Verdict != want {
				t.Errorf("release %s: %+v, %v, want %s", cfg.Release, got.Answers, err, want)
			}
		}
	})
}

func TestQueryWithCursorLoadsAndConverts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))

		type (
			before struct{ A int64 }
			after  struct{ B int64 }
			state  = room[oldLine]
		)

		rename := schema.Lens(1, "A is B.", schema.Rename("A", "B"))
		plus := node.DeclareQuery[after, after](schema.MustDefine[state]("room", 1), "plus", node.MessageSteps(rename), node.ReplySteps(rename))
		loader := node.Loader(func(context.Context, string) (state, error) { return state{Said: 40}, nil })

		c.Start(oldChat(plenty, loader, node.Query("plus", func(t *node.Turn, r *state, m before) (before, error) {
			if t.Token() == (segue.Token{}) {
				return m, errors.New("the turn has no token")
			}

			return before{r.Said + m.A}, nil
		})).Config)

		v := oldChat(plenty, loader, plus.On(func(*node.Turn, *state, after) (after, error) { return after{}, nil }))
		v.Release = "1.1.0"

		got, _, err := node.QueryWithCursor(t.Context(), c.Start(v.Config).Node, plus, v.lines, "a", after{2})
		if err != nil || got.B != 42 {
			t.Errorf("reply = %v, %v, want 42 from the older owner", got, err)
		}
	})
}

func TestInvalidDefinitions(t *testing.T) {
	t.Parallel()

	type state struct {
		Log     node.EventLog[line]
		Members node.Members
		Nested  struct{ Log node.EventLog[line] }
	}

	s := schema.MustDefine[state]("room", 1)
	field := func(s *state) *node.EventLog[line] { return &s.Log }
	lines := node.DeclareStream[line](s, "lines")

	for want, options := range map[string][]node.KindOption{
		"at least one limit":    {lines.In(field, node.Retention{})},
		"directly in the state": {lines.In(func(s *state) *node.EventLog[line] { return &s.Nested.Log }, plenty)},
		"its function must":     {lines.In(nil, plenty)},
		"same name":             {lines.In(field, plenty), lines.In(field, plenty)},
		"only the options":      {node.DeclareStream[line](s, "lines", node.MustExist()).In(field, plenty)},
		"want a struct":         {node.DeclareStream[string](s, "lines").In(nil, plenty)},
		"grace period":          {node.Presence(func(s *state) *node.Members { return &s.Members }, 0, nil)},
	} {
		_, err := node.NewTurnRecorder("room/a", slog.New(slog.DiscardHandler), node.NewKind(s, options...))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}

	err := lines.Append(seguetest.NewTurn(t, "room/a", node.NewKind(s)).Turn, &state{}, line{})
	if !errors.Is(err, segue.ErrUnknownMessage) {
		t.Errorf("append to an unregistered stream: %v", err)
	}
}

// A follower must be free to reconnect elsewhere while its node only waits for the service's code.
func TestSlowDeactivationHoldsNoFollower(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, ended := testcluster.Volatile(seguetest.New(t)), make(chan struct{})

		v := oldChat(plenty, node.OnActivate(func(context.Context, string, *room[oldLine]) (func(node.Reason), error) {
			return func(node.Reason) { <-ended }, nil
		}))
		n := c.Start(v.Config)
		v.post(t, n, 1)

		go func() {
			defer close(ended)

			for _, err := range v.lines.Follow(t.Context(), n.Node, "a", stream.Oldest) {
				if errors.Is(err, segue.ErrStopping) {
					return
				}
			}
		}()

		c.Advance(time.Second)
		must(t, c.Stop(n))
	})
}
