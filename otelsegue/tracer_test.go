package otelsegue_test

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

func TestTurnIsWithinItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		owner, other := c.add("1.0.0"), c.add("1.0.0")

		for _, through := range []*seguetest.Node{owner, other} {
			caller, spans, err := c.visit(through, "page/home", visit{})
			if err != nil {
				t.Fatal(err)
			}

			turn, ok := find(spans, "page/visit")
			if !ok || turn.Parent.SpanID() != caller.SpanID() {
				t.Fatalf("through %s: the spans are %v, want page/visit within %v", through.Name(), spans, caller)
			}

			has(t, &turn, "", map[attribute.Key]any{
				"segue.process": "page/home", "segue.node": owner.Name().String(), "segue.release": "1.0.0",
			})

			if s, ok := find(spans, "database"); !ok || s.Parent.SpanID() != turn.SpanContext.SpanID() {
				t.Errorf("through %s: the spans are %v, want database within page/visit", through.Name(), spans)
			}
		}

		_, spans, err := c.visit(other, "page/home", visit{Fail: true})
		if turn, ok := find(spans, "page/visit"); !ok || err == nil {
			t.Errorf("a handler that fails gives %v and the spans %v", err, spans)
		} else {
			has(t, &turn, "handler", nil) // no error text, which may reveal state
		}

		c.Reset()

		if _, err := node.Call[page](t.Context(), other.Node, "page/home", visit{}); err != nil {
			t.Fatal(err)
		}

		if s, ok := find(c.GetSpans(), "page/visit"); ok {
			t.Errorf("a call without a trace has the span %v", s)
		}
	})
}

func TestClientsOfTheGatewayHaveTraces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const trace, span, state = "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7", "vendor=value"

		c := newCluster(t)
		c.add("1.0.0")
		other := c.add("1.0.0")

		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+other.Addrs().Gateway+"/v1/call/page/home/visit", strings.NewReader("{}"))
		if err != nil {
			t.Fatal(err)
		}

		req.Header.Set("traceparent", "00-"+trace+"-"+span+"-01")
		req.Header.Set("tracestate", state)

		res, err := other.HTTPClient().Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()

		if b, err := io.ReadAll(res.Body); err != nil || res.StatusCode != http.StatusOK {
			t.Fatalf("the gateway answers %s %s, %v", res.Status, b, err)
		}

		turn, ok := find(c.GetSpans(), "page/visit")
		if sc := turn.SpanContext; !ok || sc.TraceID().String() != trace || turn.Parent.SpanID().String() != span || sc.TraceState().String() != state {
			t.Errorf("the spans are %v, want page/visit within %s of %s, %s", c.GetSpans(), span, trace, state)
		}
	})
}

// A process runs at the target of a session whose source does not trace, and still owns it.
func TestTurnIsWithinItsCallerWhileItMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(node.Config{Release: "1.0.0"})
		target := c.add("1.0.1")
		waited := make(chan error, 1)

		go func() {
			_, err := node.Call[page](t.Context(), target.Node, "page/busy", wait{}) // the shard cannot move until this call returns
			waited <- err
		}()

		<-c.entered
		c.rollOut("1.0.1")

		c.nodes.Eventually(func() error {
			caller, spans, err := c.visit(target, "page/home", visit{})
			if err != nil {
				t.Fatal(err)
			}

			turn, ok := find(spans, "page/visit")
			if !ok {
				return errors.New("the call still runs at the source")
			}

			if turn.Parent.SpanID() != caller.SpanID() {
				t.Errorf("the spans are %v, want page/visit within %v", spans, caller)
			}

			has(t, &turn, "", map[attribute.Key]any{"segue.node": target.Name().String()})

			return nil
		})

		close(c.free)

		if err := <-waited; err != nil {
			t.Error(err)
		}
	})
}

func TestHandoffHasATrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		from, to := c.add("1.0.0"), c.add("1.0.1")

		for _, address := range []string{"page/1", "page/2", "page/3"} {
			if _, err := node.Call[page](t.Context(), from.Node, address, visit{}); err != nil {
				t.Fatal(err)
			}
		}

		c.rollOut("1.0.1")

		var (
			spans   tracetest.SpanStubs
			session tracetest.SpanStub
		)

		c.nodes.Eventually(func() error {
			session, _ = find(c.GetSpans(), "handoff")
			spans = c.within(session.SpanContext.TraceID())

			if _, ok := find(spans, "mirroring"); !ok {
				return errors.New("the handoff or its bake is not over")
			}

			return nil
		})

		has(t, &session, "", map[attribute.Key]any{
			"segue.from": from.Name().String(), "segue.from_release": "1.0.0", "segue.to": to.Name().String(), "segue.to_release": "1.0.1",
			"segue.rollout": int64(1), "segue.shards": int64(1), "segue.moved_shards": int64(1), "segue.processes": int64(3),
		})

		if session.Parent.IsValid() || len(spans) != 5 {
			t.Errorf("the trace is %v, want a handoff with 4 stages", spans)
		}

		for _, stage := range []string{"opening", "flipping", "committing", "mirroring"} {
			if s, ok := find(spans, stage); !ok || s.Parent.SpanID() != session.SpanContext.SpanID() {
				t.Errorf("the trace is %v, want %s within the handoff", spans, stage)
			}
		}
	})
}
