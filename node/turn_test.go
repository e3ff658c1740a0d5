package node_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/node"
)

type (
	hamper struct {
		Changes, Rings int
		Padding        string
		Extra          any
		Lines          section.Map[string, any]
		Open           *bool `msgpack:"-"` // set by the activation hook
	}
	hamperStep struct {
		Then    string // how the turn ends
		Idle    bool   // it has no effects
		Padding int
	}
	hamperView struct {
		Changes, Rings, Lines int
		Open                  bool
	}
	hamperRing struct{}
	hamperLook struct{}
)

var errHamperFull = errors.New("the hamper is full")

func stepHamper(t *node.Turn, b *hamper, m hamperStep) (reply text, err error) {
	if !m.Idle {
		b.Changes++
		b.Padding = strings.Repeat("x", m.Padding)
		b.Lines.Set(fmt.Sprint(b.Changes), 1)
		err = errors.Join(t.Send("counter/"+t.Key(), add{By: 1}), t.After(fmt.Sprint(b.Changes), time.Second, hamperRing{}))
	}

	switch m.Then {
	case "declines":
		err = errHamperFull
	case "ends and fails":
		t.End()

		fallthrough
	case "fails":
		err = errors.New("the shop is closed")
	case "panics":
		panic("the handle is torn") // the fault under test
	case "spoils a field":
		b.Extra = make(chan int)
	case "spoils an entry":
		b.Lines.Set("spoiled", make(chan int))
	case "says too much":
		reply.Text = strings.Repeat("x", 9<<20)
	}

	return reply, err
}

// A hamperShop records how the activations of its hampers end.
type hamperShop struct {
	mu    sync.Mutex
	ended []node.Reason
}

func (s *hamperShop) kinds() []node.Kind {
	return []node.Kind{counterKind(), node.NewKind(schema.MustDefine[hamper]("hamper", 1),
		node.Errors(segue.DeclareError("hamper_full", http.StatusConflict, errHamperFull)),
		node.On("step", stepHamper),
		node.On("ring", func(_ *node.Turn, b *hamper, _ hamperRing) (struct{}, error) { b.Rings++; return struct{}{}, nil }),
		node.Query("look", func(_ *node.Turn, b *hamper, _ hamperLook) (hamperView, error) {
			return hamperView{b.Changes, b.Rings, b.Lines.Len(), *b.Open}, nil
		}),
		node.OnActivate(func(_ context.Context, _ string, b *hamper) (func(node.Reason), error) {
			b.Open = new(true)

			return func(why node.Reason) {
				s.mu.Lock()
				defer s.mu.Unlock()

				*b.Open, s.ended = false, append(s.ended, why)
			}, nil
		}))}
}

func (s *hamperShop) wantEnded(t *testing.T, want ...node.Reason) {
	t.Helper()
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()

	if !slices.Equal(s.ended, want) {
		t.Errorf("activations ended with %q, want %q", s.ended, want)
	}
}

// startDefault starts three nodes with the default protection.
func startDefault(t *testing.T, kinds ...node.Kind) *nodes {
	t.Helper()

	c := newFaultyNodes(t)
	c.Protect()

	for _, name := range []string{"a", "b", "c"} {
		c.Start(node.Config{Name: name, Machine: name, Shards: 6, Kinds: kinds})
	}

	c.Advance(20 * time.Second)

	return c
}

func TestTurnCommitsWholeOrNotAtAll(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startDefault(t, new(hamperShop).kinds()...)
		turns := map[string]error{
			"succeeds": nil, "declines": errHamperFull, "fails": segue.ErrHandler, "ends and fails": segue.ErrHandler,
			"panics": segue.ErrPanicRecovered, "spoils a field": segue.ErrInternal, "spoils an entry": segue.ErrInternal,
			"says too much": segue.ErrTooLarge,
		}

		for then, want := range turns {
			for _, padding := range []int{0, 20_000} { // the snapshot of a large state comes from the previous turn
				process := fmt.Sprint("hamper/", then, padding)
				mustCall[text](t, c.Node(0), process, hamperStep{Padding: padding})

				_, err := node.Call[text](t.Context(), c.Node(1).Node, process, hamperStep{Then: then, Padding: padding})
				if !errors.Is(err, want) || errors.Is(err, segue.ErrApplied) {
					t.Errorf("a turn that %s = %.200v, want %v", then, err, want)
				}

				mustCall[text](t, c.Node(2), process, hamperStep{Padding: padding})
			}
		}

		c.Advance(5 * time.Second)
		c.Kill(c.Node(0))
		c.Advance(time.Minute)

		for then := range turns {
			n := 2
			if then == "succeeds" || then == "declines" {
				n = 3
			}

			for _, padding := range []int{0, 20_000} {
				key := fmt.Sprint(then, padding)
				wantSum(t, c.Node(1), "counter/"+key, int64(n))

				if got := mustCall[hamperView](t, c.Node(1), "hamper/"+key, hamperLook{}); got != (hamperView{n, n, n, true}) {
					t.Errorf("after a turn that %s: %+v, want the effects of %d turns", then, got, n)
				}
			}
		}
	})
}

func TestOnlyAnUndoneChangeActivatesAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var shop hamperShop

		n := newNodes(t, node.Config{Shards: 1, Kinds: shop.kinds()}).Node(0)
		fail := func(step hamperStep) {
			_, err := node.Call[text](t.Context(), n.Node, "hamper/a", step)
			fails(t, err, segue.ErrHandler)
		}

		fail(hamperStep{Then: "fails"})
		shop.wantEnded(t, node.ReasonReset)

		_, err := node.Call[hamperView](t.Context(), n.Node, "hamper/a", hamperLook{})
		fails(t, err, segue.ErrNotFound)

		mustCall[text](t, n, "hamper/a", hamperStep{})
		fail(hamperStep{Then: "fails", Idle: true})
		shop.wantEnded(t, node.ReasonReset)
		fail(hamperStep{Then: "fails"})
		shop.wantEnded(t, node.ReasonReset, node.ReasonReset)

		if got := mustCall[hamperView](t, n, "hamper/a", hamperLook{}); got != (hamperView{Changes: 1, Lines: 1, Open: true}) {
			t.Errorf("hamper = %+v, want one change and an open connection", got)
		}

		if got := strings.Count(n.Log.String(), "a failed turn was undone"); got != 1 {
			t.Errorf("the log has %d warnings of the handler, want 1", got)
		}
	})
}
