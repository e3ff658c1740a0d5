package node_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

type (
	text  struct{ Text string }
	size  struct{ Bytes int64 }
	pause struct{ ID string }
)

var errTwice = errors.New("the page is written on already")

// pageKind has a handler for each outcome.
func pageKind(entered chan<- string, open <-chan struct{}) node.Kind {
	return node.NewKind(schema.MustDefine[text]("page", 1, schema.WithLimits(schema.Limits{Bytes: 1 << 20})),
		node.WithLimits(handoff.Limits{LaneReplies: 1024}),
		node.Init(func(key string) text { return text{"page " + key + ":"} }),
		node.On("write", func(_ *node.Turn, p *text, m text) (text, error) {
			if strings.HasSuffix(p.Text, m.Text) {
				p.Text += "!"

				return text{}, errTwice
			}

			p.Text += m.Text

			return *p, nil
		}),
		node.Query("read", func(_ *node.Turn, p *text, _ struct{}) (text, error) { return *p, nil }),
		node.On("print", func(_ *node.Turn, _ *text, m size) (text, error) {
			return text{strings.Repeat("x", int(m.Bytes))}, nil
		}),
		node.Query("show", func(_ *node.Turn, _ *text, m size) (text, error) {
			return text{strings.Repeat("x", int(m.Bytes))}, nil
		}),
		node.On("wait", func(_ *node.Turn, p *text, m pause) (text, error) {
			entered <- m.ID

			<-open

			p.Text += m.ID

			return *p, nil
		}),
		node.On("tear", func(t *node.Turn, _ *text, _ struct{}) (struct{}, error) { t.End(); return struct{}{}, nil }),
		node.On("plan", func(t *node.Turn, _ *text, m size) (size, error) {
			for i := range m.Bytes {
				if err := t.After(string(rune('a'))+strings.Repeat("x", int(i)%500)+string(rune('0'+i/500)), time.Hour, text{}); err != nil {
					return size{i}, err
				}
			}

			return m, nil
		}),
		node.On("misuse", func(t *node.Turn, _ *text, m pause) (struct{}, error) {
			return struct{}{}, t.After(m.ID, time.Hour, counter{})
		}),
	)
}

// Every outcome of a call, as its caller sees it.
func TestCallOutcomes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		entered, open := make(chan string, 1), make(chan struct{})
		passing, gate := make(chan struct{}, 10), make(chan struct{})
		c := newNodes(t, node.Config{Kinds: []node.Kind{counterKind(), pageKind(entered, open), gateKind(passing, gate)}})

		callOutcomes(t, c)
		callsInTime(t, c.Node(0).Node, entered, open)
		c.goesOn()
		fullMailbox(t, c, passing, gate)
		c.goesOn()
	})
}

func callOutcomes(t *testing.T, c *nodes) {
	t.Helper()

	n, ctx := c.Node(0).Node, c.ctx

	_, err := node.Call[text](ctx, n, "no slash", text{})
	fails(t, err, segue.ErrBadRequest, "no slash")

	_, err = node.Call[text](ctx, n, "nobody/1", text{})
	fails(t, err, segue.ErrUnknownKind, `kind "nobody": this release has only counter, gate, page`)

	_, err = node.Call[text](ctx, n, "page/1", counter{})
	fails(t, err, segue.ErrUnknownMessage, "kind page has no message of type node_test.counter")

	_, err = node.Call[text](ctx, n, "page/1", pause{"which"})
	fails(t, err, segue.ErrUnknownMessage,
		"kind page has several messages of type node_test.pause, wait and misuse: give each its own type, or use Ask")

	_, err = node.Ask[text](ctx, n, "page/1", "burn", nil)
	fails(t, err, segue.ErrUnknownMessage, `kind page has no message "burn"`)

	_, err = node.Ask[text](ctx, n, "page/1", "read", nil)
	fails(t, err, segue.ErrNotFound, "page/1 does not exist")

	got, err := node.Call[text](ctx, n, "page/1", text{"hello"})
	if err != nil || got.Text != "page 1:hello" {
		t.Errorf("the first message = %v, %v, want what Init made and the message", got, err)
	}

	_, err = node.Call[text](ctx, n, "page/1", text{"hello"})
	fails(t, err, segue.ErrHandler, errTwice.Error())

	got, err = node.Ask[text](ctx, n, "page/1", "read", nil)
	if err != nil || got.Text != "page 1:hello" {
		t.Errorf("after a handler's error = %v, %v, want that its change is undone", got, err)
	}

	_, err = node.Ask[counter](ctx, n, "page/1", "read", nil)
	fails(t, err, segue.ErrBadRequest, `page/1 replies to "read" with *node_test.text`)

	_, err = node.Call[size](ctx, n, "page/1", text{"never"})
	fails(t, err, segue.ErrBadRequest, `page/1 replies to "write" with *node_test.text, not *node_test.size`)

	got, err = node.Ask[text](ctx, n, "page/1", "read", nil)
	if err != nil || got.Text != "page 1:hello" {
		t.Errorf("after a write that was refused = %v, %v, want what was there", got, err)
	}

	_, err = node.Call[text](ctx, n, "page/1", text{strings.Repeat("x", 9<<20)})
	fails(t, err, segue.ErrTooLarge, `message "write"`)

	_, err = node.Ask[text](ctx, n, "page/1", "print", size{9 << 20})
	fails(t, err, segue.ErrTooLarge, "8388608")

	got, err = node.Ask[text](ctx, n, "page/1", "print", size{2000})
	if err != nil || len(got.Text) != 2000 {
		t.Errorf("a reply above LaneReplies = %d bytes, %v, want 2000", len(got.Text), err)
	}

	_, err = node.Ask[size](ctx, n, "page/1", "plan", size{node.MaxTimers + 1})
	fails(t, err, segue.ErrHandler, "has reached the limit of 1024 timers")

	_, err = node.Ask[struct{}](ctx, n, "page/1", "misuse", pause{"id"})
	fails(t, err, segue.ErrHandler, "kind page has no message of type node_test.counter")

	_, err = node.Ask[struct{}](ctx, n, "page/1", "misuse", pause{""})
	fails(t, err, segue.ErrHandler, "timer ID has 0 bytes")

	if _, err := node.Ask[struct{}](ctx, n, "page/1", "tear", nil); err != nil {
		t.Errorf("a process that ends itself: %v", err)
	}

	_, err = node.Ask[text](ctx, n, "page/1", "read", nil)
	fails(t, err, segue.ErrNotFound, "page/1 does not exist")
}

// callsInTime are calls whose deadline passes.
func callsInTime(t *testing.T, n *node.Node, entered <-chan string, open chan struct{}) {
	t.Helper()

	over, cancel := context.WithDeadline(t.Context(), time.Now().Add(-time.Second))
	defer cancel()

	_, err := node.Ask[text](over, n, "page/2", "wait", pause{"never"})
	if !errors.Is(err, segue.ErrDeadline) || !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, segue.ErrOutcomeUnknown) {
		t.Errorf("a call after its deadline = %v, want that the deadline passed and nothing was sent", err)
	}

	says(t, err, "page/2", "the request was not sent")

	running, giveUp := context.WithCancel(t.Context())
	defer giveUp()

	done := make(chan error, 1)

	go func() {
		_, err := node.Ask[text](running, n, "page/2", "wait", pause{"once"})
		done <- err
	}()

	if id := <-entered; id != "once" {
		t.Errorf("%q runs, want once", id)
	}

	giveUp()

	err = answer(t, done)
	if errors.Is(err, segue.ErrDeadline) || !errors.Is(err, context.Canceled) || !errors.Is(err, segue.ErrOutcomeUnknown) {
		t.Errorf("a call that its caller gave up = %v, want that it may have been run", err)
	}

	close(open)

	got, err := node.Ask[text](t.Context(), n, "page/2", "read", nil) // after the one that still ran
	if err != nil || got.Text != "page 2:once" {
		t.Errorf("page/2 = %v, %v, want that it was run, once", got, err)
	}
}

// Calls wait until the node has joined a cluster. If they time out, the error says why it has not.
func TestCallBeforeItStarts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t)
		n := c.Launch(node.Config{Join: []string{c.Addr("absent")}, Kinds: []node.Kind{counterKind()}})

		c.Await("a call says why the node is not in a cluster", func() bool {
			brief, cancel := context.WithTimeout(c.ctx, 50*time.Millisecond)
			defer cancel()

			_, err := node.Call[sum](brief, n.Node, "counter/1", add{By: 1})

			return errors.Is(err, segue.ErrDeadline) && !errors.Is(err, segue.ErrOutcomeUnknown) &&
				!lacks(err.Error(), []string{"the node has not joined a cluster yet", c.Addr("absent"), "connection refused"})
		})
	})
}

// A caller's own retry gets the first reply, through any node and through the gateway.
func TestCallOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, node.Config{Kinds: []node.Kind{counterKind()}}, node.Config{Kinds: []node.Kind{counterKind()}})

		for i, tt := range []struct {
			id   string
			want sum
		}{{"first", sum{5}}, {"first", sum{5}}, {"second", sum{10}}, {"second", sum{10}}, {"first", sum{5}}} {
			got, err := node.CallOnce[sum](c.ctx, c.Node(i%2).Node, tt.id, "counter/1", add{By: 5})
			if err != nil || got != tt.want {
				t.Errorf("call %d, %s = %v, %v, want %v", i, tt.id, got, err, tt.want)
			}
		}

		if status, answer := send(c.ctx, t, c.Node(0), "counter/1/add", "second", `{"By":5}`); status != http.StatusOK || answer != `{"N":10}` {
			t.Errorf("the gateway answers %d, %s, want the reply of the second", status, answer)
		}

		if got, err := node.CallOnce[sum](c.ctx, c.Node(0).Node, "second", "counter/2", add{By: 5}); err != nil || got != (sum{5}) {
			t.Errorf("the id at another process = %v, %v, want that it is another one", got, err)
		}

		for _, id := range []string{"", strings.Repeat("x", 129)} {
			_, err := node.CallOnce[sum](c.ctx, c.Node(0).Node, id, "counter/1", add{By: 5})
			if !errors.Is(err, segue.ErrBadRequest) {
				t.Errorf("an id of %d bytes = %v, want %v", len(id), err, segue.ErrBadRequest)
			}
		}
	})
}
