package otelsegue_test

import (
	"fmt"
	"slices"
	"testing"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/otelsegue"
	"github.com/segue-cluster/segue/seguetest"
)

type (
	page  struct{ Visits int64 }
	visit struct{ Fail bool }
	wait  struct{}
)

// A cluster is a set of test nodes with a single shard and a shared span exporter.
type cluster struct {
	*tracetest.InMemoryExporter

	t      *testing.T
	nodes  *seguetest.Cluster
	tracer trace.Tracer // of the test and of the handlers
	by     trace.TracerProvider

	entered, free chan struct{} // signal that the handler of "wait" has begun, and that it may return
}

func newCluster(t *testing.T) *cluster {
	t.Helper()

	spans := tracetest.NewInMemoryExporter()
	c := &cluster{
		InMemoryExporter: spans, t: t, nodes: seguetest.New(t), by: sdk.NewTracerProvider(sdk.WithSyncer(spans)),
		entered: make(chan struct{}), free: make(chan struct{}),
	}
	c.tracer = c.by.Tracer("test")

	t.Cleanup(func() {
		if err := c.nodes.Stop(c.nodes.Nodes()...); err != nil {
			t.Error(err)
		}
	})

	return c
}

func (c *cluster) kind() node.Kind {
	return node.NewKind(schema.MustDefine[page]("page", 1),
		node.On("visit", func(t *node.Turn, p *page, m visit) (page, error) {
			_, s := c.tracer.Start(t.Context(), "database")
			defer s.End()

			if m.Fail {
				return page{}, fmt.Errorf("no visit to %s", t.Key())
			}

			p.Visits++

			return *p, nil
		}),
		node.On("wait", func(*node.Turn, *page, wait) (page, error) {
			close(c.entered)
			<-c.free

			return page{}, nil
		}))
}

// add starts a node that traces and waits until it serves.
func (c *cluster) add(release string) *seguetest.Node {
	c.t.Helper()

	return c.start(node.Config{Release: release, Tracer: otelsegue.New(c.by)})
}

func (c *cluster) start(cfg node.Config) *seguetest.Node {
	c.t.Helper()

	cfg.Shards, cfg.Kinds = 1, []node.Kind{c.kind()}

	return c.nodes.Start(cfg)
}

// rollOut starts a rollout, with a short bake.
func (c *cluster) rollOut(release string) {
	c.t.Helper()

	if _, err := c.nodes.Admin().StartRollout(c.t.Context(), admin.StartRequest{To: release, BakeMS: 100}); err != nil {
		c.t.Fatal(err)
	}
}

// visit calls a process within a new span, and returns that span and the spans that it caused.
func (c *cluster) visit(n *seguetest.Node, address string, m visit) (caller trace.SpanContext, came tracetest.SpanStubs, err error) {
	ctx, s := c.tracer.Start(c.t.Context(), "caller")
	_, err = node.Call[page](ctx, n.Node, address, m)

	s.End()

	return s.SpanContext(), c.within(s.SpanContext().TraceID()), err
}

// within returns the spans of a trace.
func (c *cluster) within(id trace.TraceID) tracetest.SpanStubs {
	return slices.DeleteFunc(c.GetSpans(), func(s tracetest.SpanStub) bool { return s.SpanContext.TraceID() != id })
}

// find returns the first span of a name, and whether there is one.
func find(spans tracetest.SpanStubs, name string) (tracetest.SpanStub, bool) {
	i := slices.IndexFunc(spans, func(s tracetest.SpanStub) bool { return s.Name == name })
	if i < 0 {
		return tracetest.SpanStub{}, false
	}

	return spans[i], true
}

// has fails the test unless a span has attributes, given as keys and values, and failed as it should.
func has(t *testing.T, s *tracetest.SpanStub, failed string, want map[attribute.Key]any) {
	t.Helper()

	if (s.Status.Code == codes.Error) != (failed != "") || s.Status.Description != failed {
		t.Errorf("%s has the status %v, want the failure %q", s.Name, s.Status, failed)
	}

	got := map[attribute.Key]any{}
	for _, a := range s.Attributes {
		got[a.Key] = a.Value.AsInterface()
	}

	for key, value := range want {
		if got[key] != value {
			t.Errorf("%s has %s = %v, want %v", s.Name, key, got[key], value)
		}
	}
}
