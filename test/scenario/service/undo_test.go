//go:build scenarios

package service_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

// ticking lets the message "begin" run a handler periodically.
func ticking(period time.Duration, f func(*node.Turn, *counter) error) []node.KindOption {
	type beat struct{}

	return []node.KindOption{
		action("begin", func(t *node.Turn, _ *counter) error { return t.Every("beat", period, beat{}) }),
		node.On("beat", func(t *node.Turn, s *counter, _ beat) (none, error) { return none{}, f(t, s) }),
	}
}

func TestRestoredTimerMakesItsCalls(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var (
			via  atomic.Pointer[node.Node]
			file bytes.Buffer
		)

		c := seguetest.New(t)
		n := c.Start(release("1.0.0", ticking(5*time.Second, func(t *node.Turn, s *counter) error {
			s.N++
			_, err := node.Call[counter](t.Context(), via.Load(), "c/callee", tick{})

			return err
		})...))
		via.Store(n.Node)
		expect(t, n, "caller", "begin", 0)
		c.Advance(7 * time.Second)

		if _, err := n.Admin().Backup(t.Context(), &file, nil); err != nil {
			t.Fatal(err)
		}

		c.Advance(30 * time.Second)

		both := admin.RestoreOptions{Select: &admin.RestoreSelection{Keys: []string{"c/caller", "c/callee"}}}
		if _, err := n.Admin().Restore(t.Context(), bytes.NewReader(file.Bytes()), int64(file.Len()), both, nil); err != nil {
			t.Fatal(err)
		}

		c.Advance(21 * time.Second)
		expect(t, n, "caller", "get", 5)
		expect(t, n, "callee", "get", 5)
	})
}

func TestUndoneTicksAreNoUse(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := seguetest.New(t)
		n := c.Start(release("1.0.0", append(
			ticking(3*time.Second, func(_ *node.Turn, s *counter) error { s.N++; return errors.New("the database is down") }),
			node.ExpireIdle(20*time.Second),
			node.OnActivate(func(context.Context, string, *counter) (func(node.Reason), error) { return func(node.Reason) {}, nil }))...))
		expect(t, n, "a", "begin", 0)
		c.Advance(25 * time.Second)

		if err := ask(t, n, "a", "get"); !errors.Is(err, segue.ErrNotFound) {
			t.Errorf("get = %v, want that the process has expired", err)
		}
	})
}

func TestNoProcessBeginsInvalid(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		positive := schema.Validate(func(s counter) error {
			if s.N <= 0 {
				return fmt.Errorf("the count is %d: %w", s.N, segue.ErrBadRequest)
			}

			return nil
		})
		c := seguetest.New(t)
		n := c.Start(node.Config{Release: "1.0.0", Kinds: []node.Kind{node.NewKind(schema.MustDefine[counter]("c", 1, positive),
			node.Loader(func(_ context.Context, key string) (counter, error) {
				if key != "loaded" {
					return counter{}, segue.ErrNotFound
				}

				return counter{}, nil
			}),
			node.Query("get", func(_ *node.Turn, s *counter, _ none) (counter, error) { return *s, nil }),
			action("keep", func(*node.Turn, *counter) error { return nil }),
			action("send", func(t *node.Turn, s *counter) error { s.N++; return t.Send("c/receiver", tick{}) }),
			node.On("fail", func(*node.Turn, *counter, tick) (none, error) { return none{}, errors.New("the database is down") }),
		)}})
		expect(t, n, "sender", "send", 1)
		c.Advance(5 * time.Second)

		if err := ask(t, n, "receiver", "get"); !errors.Is(err, segue.ErrNotFound) {
			t.Errorf("get of the receiver = %v, want that it does not exist", err)
		}

		if list, err := n.Admin().DeadLetters(t.Context(), ""); err != nil || len(list.Letters) != 1 {
			t.Errorf("dead letters = %+v, %v; want one", list, err)
		}

		if err := ask(t, n, "loaded", "get"); !errors.Is(err, segue.ErrStartFailed) {
			t.Errorf("get of a loaded state = %v, want %v", err, segue.ErrStartFailed)
		}

		if _, err := n.Admin().ResetProcess(t.Context(), "c/sender"); err != nil {
			t.Error(err)
		}

		if err := ask(t, n, "sender", "get"); !errors.Is(err, segue.ErrNotFound) {
			t.Errorf("get after a reset = %v, want that the process does not exist", err)
		}

		// A token for some kinds may read the text of a bad request.
		if err := ask(t, n, "a", "keep"); segue.CodeOf(err) != segue.ErrInternal.Code() {
			t.Errorf("a write that breaks the invariant has the code %s, want internal", segue.CodeOf(err))
		}
	})
}

func TestRetriedDeparturesMakeTheirCallsOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		type (
			hall     struct{ Members node.Members }
			register struct{ Left []string }
		)

		var (
			via    atomic.Pointer[node.Node]
			failed atomic.Bool
		)

		c := seguetest.New(t)
		n := c.Start(node.Config{Release: "1.0.0", Kinds: []node.Kind{
			node.NewKind(schema.MustDefine[register]("register", 1),
				node.Query("get", func(_ *node.Turn, s *register, _ none) (register, error) { return *s, nil }),
				node.On("note", func(_ *node.Turn, s *register, m node.PresenceChange) (none, error) {
					if m.Member == "ada" && !failed.Swap(true) {
						return none{}, errors.New("the database is down")
					}

					s.Left = append(s.Left, m.Member)

					return none{}, nil
				})),
			node.NewKind(schema.MustDefine[hall]("hall", 1),
				node.On("open", func(*node.Turn, *hall, none) (none, error) { return none{}, nil }),
				node.Presence(func(s *hall) *node.Members { return &s.Members }, 20*time.Second,
					func(t *node.Turn, _ *hall, change node.PresenceChange) (err error) {
						if change.Left {
							_, err = node.Call[none](t.Context(), via.Load(), "register/a", change)
						}

						return err
					})),
		}})
		via.Store(n.Node)

		ctx, leave := context.WithCancel(t.Context())
		defer leave()

		_, err := node.Call[none](ctx, n.Node, "hall/a", none{})
		if err := errors.Join(err, n.Attach(ctx, "hall/a", "ada"), n.Attach(ctx, "hall/a", "bob")); err != nil {
			t.Fatal(err)
		}

		leave()
		c.Advance(time.Minute)

		got, err := node.Call[register](t.Context(), n.Node, "register/a", none{})
		if err != nil || !slices.Equal(got.Left, []string{"bob", "ada"}) {
			t.Errorf("departures = %v, %v; want bob and ada", got.Left, err)
		}
	})
}
