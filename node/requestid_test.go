package node_test

import (
	"context"
	"errors"
	"math"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// A deposit adds to a counter, and says how the handler is to end.
type (
	deposit struct {
		By, Pad   int
		Fail, NaN bool
		Wait      time.Duration
	}
	depositSlip struct {
		N    int64
		Pad  string
		Rate float64
	}
	silentDeposit struct{ By int }
)

func depositKind(options ...node.KindOption) node.Kind {
	return counterWith(schema.MustDefine[counter]("counter", 1), append(options,
		node.On("deposit", func(_ *node.Turn, c *counter, m deposit) (depositSlip, error) {
			time.Sleep(m.Wait) // simulated: a slow handler

			c.N += int64(m.By)
			slip := depositSlip{N: c.N, Pad: strings.Repeat("x", m.Pad)}

			if m.NaN {
				slip.Rate = math.NaN()
			}

			if m.Fail {
				return slip, errors.New("declined")
			}

			return slip, nil
		}),
		node.On("silent", func(_ *node.Turn, c *counter, m silentDeposit) (struct{}, error) {
			c.N += int64(m.By)

			return struct{}{}, nil
		}))...)
}

// An httpCall is a call through a gateway, with the status and a part of the answer that it must get.
type httpCall struct {
	path, body string
	status     int
	want       string
}

func (c *nodes) checkCall(n *testcluster.Node, x httpCall, headers ...string) {
	c.tb.Helper()

	resp, err := n.Request(c.ctx, http.MethodPost, n.Addrs().Gateway+"/v1/call/"+x.path, x.body, headers...)
	if err != nil || resp.Status != x.status || !strings.Contains(resp.Body, x.want) {
		c.tb.Errorf("%s %s %q through %s = %d %.400s, %v, want %d %s", x.path, x.body, headers, n.Name(), resp.Status, resp.Body, err, x.status, x.want)
	}
}

func TestReusedRequestIDIsRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const refused = "already used for a message with different content"

		kinds := []node.Kind{depositKind(node.WithLimits(handoff.Limits{OnceReplies: 1000}))}
		c := newNodes(t, node.Config{Kinds: kinds, Shards: 2}, node.Config{Release: "1.1.0", Kinds: kinds})
		older, newer := c.Node(0), c.Node(1)
		wantAdd(t, older, "counter/error", 1, 1) // its failed deposit adds nothing

		check := func(n *testcluster.Node) {
			t.Helper()

			for _, x := range []httpCall{
				{"counter/reply/deposit", `{"By":1,"Pad":1}`, 200, `"N":1,`},
				{"counter/reply/deposit", ` { "pad": "1", "By": 1.0, "Fail": false } `, 200, `"N":1,`},
				{"counter/reply/deposit", `{"By":100,"Pad":1}`, 400, refused},
				{"counter/empty/silent", `{"By":1}`, 200, `null`},
				{"counter/empty/silent", `{"By":100}`, 400, refused},
				{"counter/error/deposit", `{"By":1,"Fail":true}`, 422, "declined"},
				{"counter/error/deposit", `{"By":100}`, 400, refused},
			} {
				c.checkCall(n, x, "Segue-Request-Id", "order-1")
				c.checkCall(n, x, "Idempotency-Key", `"order-1"`)
			}

			for _, key := range []string{"reply", "empty", "error"} {
				wantSum(t, n, "counter/"+key, 1)
			}
		}

		check(older)
		check(newer)

		// The second reply evicts the first.
		c.checkCall(newer, httpCall{"counter/evicted/deposit", `{"Pad":600}`, 200, ""}, "Idempotency-Key", "a")
		c.checkCall(newer, httpCall{"counter/evicted/deposit", `{"Pad":600}`, 200, ""}, "Idempotency-Key", "b")
		c.checkCall(newer, httpCall{"counter/evicted/deposit", `{"Pad":600}`, 413, `"applied":true`}, "Idempotency-Key", "a")
		c.checkCall(newer, httpCall{"counter/evicted/deposit", `{"Pad":601}`, 400, refused}, "Idempotency-Key", "a")
		c.checkCall(newer, httpCall{"counter/evicted/deposit", `{}`, 400, "want 1 to 255"}, "Idempotency-Key", `""`)

		// The first request is still running.
		go node.CallOnce[depositSlip](c.ctx, newer.Node, "slow", "counter/slow", deposit{By: 1, Wait: time.Second})

		time.Sleep(time.Second / 2) // simulated

		_, err := node.CallOnce[depositSlip](c.ctx, older.Node, "slow", "counter/slow", deposit{By: 2, Wait: time.Second})
		fails(t, err, segue.ErrBadRequest, refused)

		moving(c)
		check(older)
		check(newer)
	})
}

func TestErrorsSayWhetherTheWriteTookEffect(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, node.Config{Kinds: []node.Kind{depositKind()}, Shards: 1})
		n := c.Node(0)

		c.checkCall(n, httpCall{"counter/1/deposit", `{"By":1,"Pad":9000000}`, 413, "too_large"})
		c.checkCall(n, httpCall{"counter/1/deposit", `{"By":1,"NaN":true}`, 500, `"applied":true`})

		_, err := node.Call[depositSlip](c.ctx, n.Node, "counter/1", deposit{By: 1, Pad: 9_000_000})
		if !errors.Is(err, segue.ErrTooLarge) || errors.Is(err, segue.ErrApplied) {
			t.Errorf("an oversized reply = %v, want too_large without an effect", err)
		}

		wantSum(t, n, "counter/1", 1)

		if _, err := node.Call[depositSlip](c.ctx, n.Node, "counter/1", deposit{Fail: true}); errors.Is(err, segue.ErrApplied) {
			t.Errorf("a handler's error %v matches ErrApplied", err)
		}

		ctx, cancel := context.WithCancel(c.ctx)
		time.AfterFunc(time.Second, cancel)

		for _, sent := range []bool{true, false} {
			_, err := node.Call[depositSlip](ctx, n.Node, "counter/1", deposit{By: 1, Wait: 2 * time.Second})
			fails(t, err, context.Canceled, "counter/1: context canceled")

			if errors.Is(err, segue.ErrDeadline) || errors.Is(err, segue.ErrOutcomeUnknown) != sent {
				t.Errorf("a canceled call (sent: %t) = %v, want no deadline, and an unknown outcome only if it was sent", sent, err)
			}
		}

		wantAdd(t, n, "counter/1", 1, 3)
	})
}
