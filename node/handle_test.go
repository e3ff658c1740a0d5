package node_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/client"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

type (
	paddle struct{ Hits, Ticks int }
	rally  struct{ Left int }
)

// Two kinds with one state type send to each other, a timer sets itself, and all messages have the
// same type. None of that may cause an initialization cycle or an ambiguity.
var (
	pingSchema = schema.MustDefine[paddle]("ping", 1)
	pongSchema = schema.MustDefine[paddle]("pong", 1)

	pingHit    = node.Declare[rally, int](pingSchema, "hit")
	pongHit    = node.Declare[rally, int](pongSchema, "hit")
	pingTick   = node.Declare[rally, int](pingSchema, "tick")
	pingRepeat = node.Declare[rally, int](pingSchema, "repeat")
	pingScore  = node.DeclareQuery[struct{}, paddle](pingSchema, "score")
	pingEcho   = node.Declare[rally, rally](pingSchema, "echo", node.RenamedFrom("say"),
		node.MessageSteps(schema.Lens(1, "Rename.", schema.Rename("N", "Left"))),
		node.ReplySteps(schema.Lens(1, "Rename.", schema.Rename("A", "B")), schema.Lens(2, "Rename.", schema.Rename("B", "Left"))))

	paddleKinds = []node.Kind{
		node.NewKind(pingSchema, pingHit.On(returnTo(pongHit)), pingTick.On(onPaddleTick),
			pingRepeat.On(func(t *node.Turn, p *paddle, _ rally) (int, error) {
				return 0, pingTick.Every(t, p, "repeat", time.Second, rally{})
			}),
			pingScore.On(func(_ *node.Turn, p *paddle, _ struct{}) (paddle, error) { return *p, nil }),
			pingEcho.On(func(_ *node.Turn, _ *paddle, m rally) (rally, error) { return m, nil })),
		node.NewKind(pongSchema, pongHit.On(returnTo(pingHit))),
	}
)

func returnTo(other node.Handle[paddle, rally, int]) func(*node.Turn, *paddle, rally) (int, error) {
	return func(t *node.Turn, p *paddle, m rally) (int, error) {
		p.Hits++
		if m.Left == 0 {
			return p.Hits, nil
		}

		return p.Hits, other.Send(t, t.Key(), rally{m.Left - 1})
	}
}

func onPaddleTick(t *node.Turn, p *paddle, m rally) (int, error) {
	p.Ticks++
	if m.Left == 0 {
		return p.Ticks, nil
	}

	return p.Ticks, pingTick.After(t, p, "tick", time.Second, rally{m.Left - 1})
}

func TestHandles(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		service := c.Start(node.Config{App: "table", Release: "1.0.0", Kinds: paddleKinds, Gateway: c.Addr("gateway")})
		ctx, n := t.Context(), service.Node

		const key = "a/b"

		for range 2 {
			if hits, err := pingHit.CallOnce(ctx, n, "serve", key, rally{4}); hits != 1 || err != nil {
				t.Fatalf("CallOnce = %d, %v; want 1", hits, err)
			}
		}

		if _, err := pingTick.Call(ctx, n, key, rally{2}); err != nil {
			t.Fatal(err)
		}

		for score, err := range pingScore.Watch(ctx, n, key, struct{}{}) {
			if err != nil {
				t.Fatal(err)
			}

			if score == (paddle{Hits: 3, Ticks: 3}) {
				break
			}
		}

		if _, err := pingRepeat.Call(ctx, n, key, rally{}); err != nil {
			t.Fatal(err)
		}

		c.Advance(2500 * time.Millisecond)

		want := paddle{Hits: 3, Ticks: 5}
		if got, err := pingScore.Call(ctx, n, key, struct{}{}); got != want || err != nil {
			t.Errorf("score = %+v, %v; want %+v", got, err, want)
		}

		remote, err := client.New(client.Config{Gateways: []string{n.Addrs().Gateway}, Transport: service.HTTPClient().Transport})
		if err != nil {
			t.Fatal(err)
		}

		if got, err := pingScore.Method().Call(ctx, remote, key, struct{}{}); got != want || err != nil {
			t.Errorf("score through the gateway = %+v, %v; want %+v", got, err, want)
		}

		if got, err := pingEcho.Method().Call(ctx, remote, key, rally{7}); got.Left != 7 || err != nil || pingEcho.Method().Name != "say" {
			t.Errorf("%+v through the gateway = %+v, %v; want 7 under the oldest name", pingEcho.Method(), got, err)
		}

		testHandleErrors(t, n)
	})
}

func testHandleErrors(t *testing.T, n *node.Node) {
	t.Helper()

	ctx := t.Context()
	errOf := func(_ int, err error) error { return err }
	unbound := node.DeclareQuery[rally, int](pingSchema, "unbound")

	var watchErr error
	for _, watchErr = range unbound.Watch(ctx, n, "a", rally{}) {
		break
	}

	for name, c := range map[string]struct{ got, want error }{
		"empty key":          {errOf(pingHit.Call(ctx, n, "", rally{})), segue.ErrBadRequest},
		"empty ID":           {errOf(pingHit.CallOnce(ctx, n, "", "a", rally{})), segue.ErrBadRequest},
		"no handler":         {errOf(unbound.Call(ctx, n, "a", rally{})), segue.ErrUnknownMessage},
		"watch, no handler":  {watchErr, segue.ErrUnknownMessage},
		"kind is not hosted": {errOf(node.Declare[rally, int](schema.MustDefine[paddle]("net", 1), "hit").Call(ctx, n, "a", rally{})), segue.ErrUnknownKind},
	} {
		if !errors.Is(c.got, c.want) {
			t.Errorf("%s: %v, want %v", name, c.got, c.want)
		}
	}
}

// The compiler cannot tell apart two kinds that share a state type.
func TestHandleOfAnotherKind(t *testing.T) {
	t.Parallel()

	turn := seguetest.NewTurn(t, "pong/a", paddleKinds...)
	if err := pingHit.After(turn.Turn, &paddle{}, "hit", time.Second, rally{}); !errors.Is(err, segue.ErrUnknownMessage) || len(turn.Timers()) > 0 {
		t.Errorf("timer with another kind's message: %v, want it to be refused", err)
	}

	err := node.Config{Kinds: []node.Kind{node.NewKind(pongSchema, pingTick.On(onPaddleTick))}}.Validate()
	if want := `kind pong, message "tick": it is declared for kind "ping"`; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("handler in another kind: %v, want %s", err, want)
	}
}
