package node

import (
	"context"
	"log/slog"
	"net/http"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// A Tracer creates a node's spans. The module github.com/segue-cluster/segue/otelsegue
// provides one for OpenTelemetry. Its methods must be safe for concurrent use and must not
// block.
type Tracer interface {
	// Receive returns ctx with the span context from the headers of a gateway request.
	Receive(ctx context.Context, header http.Header) context.Context
	// Caller serializes the span context in ctx for other nodes, which may run other releases.
	// It returns "" if there is none. A result longer than [MaxCaller] bytes is ignored.
	Caller(ctx context.Context) string
	// Begin starts a child of the caller's span, or a new trace if the caller is "".
	Begin(caller, name string, attrs ...slog.Attr) Span
}

// MaxCaller is the maximum length of a serialized span context, in bytes.
const MaxCaller = 1 << 10

// A Span is one operation in a trace.
type Span interface {
	// Begin starts a child span. The parent may already have ended.
	Begin(name string, attrs ...slog.Attr) Span
	// Context returns ctx with this span.
	Context(ctx context.Context) context.Context
	// End ends the span, with an error description or "" for success. It is called once.
	End(failed string, attrs ...slog.Attr)
}

// withClientTrace wraps a handler so that each request's context carries the client's trace context.
func (n *Node) withClientTrace(next http.Handler) http.Handler {
	if n.cfg.Tracer == nil {
		return next
	}

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		next.ServeHTTP(w, r.WithContext(n.cfg.Tracer.Receive(r.Context(), r.Header)))
	})
}

// caller returns the serialized trace context to send with a request, or "".
func (n *Node) caller(ctx context.Context) string {
	if n.cfg.Tracer == nil {
		return ""
	}

	if s := n.cfg.Tracer.Caller(ctx); len(s) <= MaxCaller {
		return s
	}

	return ""
}

// turnSpan begins the span of a traced call's turn. It returns nil if this node has no tracer.
func (n *Node) turnSpan(caller string, t *host.Turn, message string) host.Span {
	if n.cfg.Tracer == nil {
		return nil
	}

	return n.cfg.Tracer.Begin(caller, t.Address().Kind+"/"+message,
		slog.String("process", t.Address().String()), slog.String("token", t.Token().String()),
		slog.String("node", n.name.String()), slog.String("release", n.name.Release))
}

// sessionSpans traces a session; see [handoff.Trace]. The session's span ends when its shards have moved, but the
// child span for mirroring may last much longer.
func (n *Node) sessionSpans(s handoff.Session, shards []segue.ShardID) func(handoff.Role, handoff.Progress, error) {
	var (
		to      ownership.Member
		rollout segue.Revision
	)

	n.cluster.Table(func(t *ownership.Table) {
		to = t.Members[s.To.Node]
		if shard := t.At(shards[0]); shard != nil && !s.Pair {
			rollout = shard.Rollout
		}
	})

	name := "handoff"
	if s.Pair {
		name = "pairing"
	}

	span := n.cfg.Tracer.Begin("", name,
		slog.Uint64("session", uint64(s.ID)), slog.Uint64("rollout", uint64(rollout)), slog.Int("shards", len(shards)),
		slog.String("from", n.name.String()), slog.String("from_release", n.name.Release),
		slog.String("to", to.Name), slog.String("to_release", to.Release))
	stage, over := span.Begin(handoff.Opening.String()), false

	return func(next handoff.Role, done handoff.Progress, failed error) {
		why := ""
		if failed != nil {
			why = failed.Error()
		}

		stage.End(why)

		if !over && (next == handoff.Mirroring || next == handoff.Idle) {
			over = true

			if why == "" && done.Shards < len(shards) {
				why = "not all shards moved"
			}

			span.End(why, slog.Int("moved_shards", done.Shards), slog.Int("processes", done.Processes), slog.Int("bytes", done.Bytes),
				slog.Duration("longest_pause", done.Pause))
		}

		if next != handoff.Idle {
			stage = span.Begin(next.String())
		}
	}
}

// trace combines the application's handoff hooks with metrics and spans.
func (n *Node) trace() handoff.Trace {
	trace := n.core.Metrics.Trace(n.cfg.Trace)
	if n.cfg.Tracer != nil && trace.Session == nil {
		trace.Session = n.sessionSpans
	}

	return trace
}
