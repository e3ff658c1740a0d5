//go:build scenarios

package service_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

type (
	inbox       struct{ Letters int }
	deliverOne  struct{}
	forwardOne  struct{ To string }
	countLetter struct{}
)

func inboxRelease(name string, version schema.Version, steps ...schema.Part) node.Config {
	return node.Config{Release: name, Kinds: []node.Kind{node.NewKind(schema.MustDefine[inbox]("inbox", version, steps...),
		node.On("deliver", func(_ *node.Turn, s *inbox, _ deliverOne) (struct{}, error) { s.Letters++; return struct{}{}, nil }),
		node.On("forward", func(t *node.Turn, _ *inbox, m forwardOne) (struct{}, error) {
			return struct{}{}, t.Send(m.To, deliverOne{})
		}),
		node.Query("count", func(_ *node.Turn, s *inbox, _ countLetter) (int, error) { return s.Letters, nil }),
	)}}
}

func TestMessageWaitsForAParkedReceiver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		same := func(n int) (int, error) { return n, nil }
		step := func(up func(int) (int, error)) schema.Part {
			return schema.Lens(1, "Letters are recounted.", schema.Convert("Letters", up, same))
		}

		c := testcluster.Volatile(seguetest.New(t))
		old := c.Start(inboxRelease("1.0.0", 1))
		faulty := c.Start(inboxRelease("1.1.0", 2, step(func(int) (int, error) { return 0, errors.New("a bug") })))

		if _, err := node.Call[struct{}](t.Context(), old.Node, "inbox/receiver", deliverOne{}); err != nil {
			t.Fatal(err)
		}

		if err := c.Stop(old); err != nil {
			t.Fatal(err)
		}

		if _, err := node.Call[int](t.Context(), faulty.Node, "inbox/receiver", countLetter{}); !errors.Is(err, segue.ErrPoisoned) {
			t.Fatalf("the receiver answers %v, want that it is parked", err)
		}

		if _, err := node.Call[struct{}](t.Context(), faulty.Node, "inbox/sender", forwardOne{"inbox/receiver"}); err != nil {
			t.Fatal(err)
		}

		c.Advance(10 * time.Second)

		fixed := c.Start(inboxRelease("1.1.1", 2, step(same)))

		c.Eventually(func() error {
			if got, err := node.Call[int](t.Context(), fixed.Node, "inbox/receiver", countLetter{}); got != 2 {
				return errors.Join(fmt.Errorf("the receiver has %d letters, want 2", got), err)
			}

			return nil
		})
	})
}
