package otelsegue

import (
	"context"
	"log/slog"
	"net/http"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node"
)

const (
	scope  = "github.com/segue-cluster/segue/otelsegue"
	prefix = "segue." // prefix of all attribute names

	traceparent, tracestate = "traceparent", "tracestate" // the headers of W3C Trace Context
)

// maxState is the longest tracestate that is propagated, in bytes. It is the length that the standard asks for.
const maxState = 512

// New returns a tracer for [node.Config].Tracer that creates spans with a provider, such as
// otel.GetTracerProvider().
func New(p trace.TracerProvider) node.Tracer {
	return tracer{p.Tracer(scope, trace.WithInstrumentationVersion(segue.Version))}
}

type tracer struct{ to trace.Tracer }

// Receive implements [node.Tracer].
func (tracer) Receive(ctx context.Context, header http.Header) context.Context {
	return propagation.TraceContext{}.Extract(ctx, propagation.HeaderCarrier(header))
}

// Caller implements [node.Tracer]. It returns traceparent and tracestate, separated by a space.
func (tracer) Caller(ctx context.Context) string {
	if !trace.SpanContextFromContext(ctx).IsValid() {
		return ""
	}

	header := propagation.MapCarrier{}
	propagation.TraceContext{}.Inject(ctx, header)

	if s := header[tracestate]; s != "" && len(s) <= maxState {
		return header[traceparent] + " " + s
	}

	return header[traceparent]
}

// Begin implements [node.Tracer].
func (t tracer) Begin(caller, name string, attrs ...slog.Attr) node.Span {
	ctx := context.Background() //nolint:forbidigo // the caller's context may be on another node
	if caller == "" {
		return t.begin(ctx, name, trace.SpanKindInternal, attrs)
	}

	parent, state, _ := strings.Cut(caller, " ")
	ctx = propagation.TraceContext{}.Extract(ctx, propagation.MapCarrier{traceparent: parent, tracestate: state})

	return t.begin(ctx, name, trace.SpanKindServer, attrs)
}

func (t tracer) begin(ctx context.Context, name string, kind trace.SpanKind, attrs []slog.Attr) span {
	_, s := t.to.Start(ctx, name, trace.WithSpanKind(kind), trace.WithAttributes(convert(attrs)...))

	return span{t, s}
}

type span struct {
	by tracer
	of trace.Span
}

// Begin implements [node.Span].
func (s span) Begin(name string, attrs ...slog.Attr) node.Span {
	//nolint:forbidigo // the context only carries the span
	return s.by.begin(s.Context(context.Background()), name, trace.SpanKindInternal, attrs)
}

// Context implements [node.Span].
func (s span) Context(ctx context.Context) context.Context { return trace.ContextWithSpan(ctx, s.of) }

// End implements [node.Span].
func (s span) End(failed string, attrs ...slog.Attr) {
	s.of.SetAttributes(convert(attrs)...)

	if failed != "" {
		s.of.SetStatus(codes.Error, failed)
	}

	s.of.End()
}

// convert converts attributes to OpenTelemetry's type, with durations in seconds.
func convert(attrs []slog.Attr) []attribute.KeyValue {
	list := make([]attribute.KeyValue, len(attrs))

	for i, a := range attrs {
		key := attribute.Key(prefix + a.Key)

		switch v := a.Value; v.Kind() { //nolint:exhaustive // other kinds become strings
		case slog.KindInt64:
			list[i] = key.Int64(v.Int64())
		case slog.KindUint64:
			list[i] = key.Int64(int64(v.Uint64()))
		case slog.KindDuration:
			list[i] = key.Float64(v.Duration().Seconds())
		default:
			list[i] = key.String(v.String())
		}
	}

	return list
}
