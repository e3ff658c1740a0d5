//go:build scenarios

package service_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

func TestMustExist(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))

		type (
			touch struct{}
			relay struct{}
		)

		v := oldChat(plenty,
			node.On("touch", func(*node.Turn, *room[oldLine], touch) (struct{}, error) { return struct{}{}, nil }, node.MustExist()),
			node.On("relay", func(t *node.Turn, _ *room[oldLine], _ relay) (struct{}, error) {
				return struct{}{}, t.Send("room/b", touch{})
			}))
		n := c.Start(v.Config)

		for range 2 {
			if _, err := node.Call[struct{}](t.Context(), n.Node, "room/a", touch{}); !errors.Is(err, segue.ErrNotFound) {
				t.Errorf("call to a missing process: %v", err)
			}
		}

		for _, message := range []any{relay{}, touch{}} {
			_, err := node.Call[struct{}](t.Context(), n.Node, "room/a", message)
			must(t, err)
		}

		c.Advance(5 * time.Second)

		if dead, err := c.Admin().DeadLetters(t.Context(), "room/a"); err != nil || len(dead.Letters) != 1 {
			t.Errorf("dead letters = %+v, %v, want the message to room/b", dead, err)
		}

		if page, err := v.summary.Page(t.Context(), n.Node, node.KeyRange{}, struct{}{}); err != nil || len(page.Results) != 1 {
			t.Errorf("processes = %+v, %v, want only room/a", page, err)
		}
	})
}

func TestPages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))

		v := oldChat(plenty)
		n := c.Start(v.Config)
		c.Start(v.Config)

		for i, key := range []string{"x4", "x1", "y1", "x3", "w", "x2"} {
			_, err := v.say.Call(t.Context(), n.Node, key, say{Times: i})
			must(t, err)
		}

		must(t, testcluster.Poison(t.Context(), n.Admin(), "room/x3", "a bug"))

		var got []string

		keys := node.KeyRange{Prefix: "x", Limit: 2}

		for range 2 {
			page, err := v.summary.Page(t.Context(), n.Node, keys, struct{}{})
			must(t, err)

			for _, r := range page.Results {
				got = append(got, fmt.Sprint(r.Key, "=", r.Reply.Said, r.Err != nil))
			}

			keys.After = page.Next
		}

		if want := []string{"x1=1 false", "x2=5 false", "x3=0 true", "x4=0 false"}; !slices.Equal(got, want) || keys.After != "" {
			t.Errorf("got %q and next %q, want %q", got, keys.After, want)
		}

		if _, err := v.summary.Page(t.Context(), n.Node, node.KeyRange{Limit: -1}, struct{}{}); !errors.Is(err, segue.ErrBadRequest) {
			t.Errorf("negative limit: %v", err)
		}
	})
}
