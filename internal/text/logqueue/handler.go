package logqueue

import (
	"context"
	"log/slog"
)

// NewHandler puts a queue in front of a handler. The handler may run after the caller has continued, so it gets
// copies or formatted snapshots of the values that the caller could change.
func NewHandler(inner slog.Handler) (slog.Handler, *Queue) {
	q := &Queue{direct: inner}

	return handler{inner, q}, q
}

type handler struct {
	inner slog.Handler
	queue *Queue
}

// Enabled implements [slog.Handler].
func (h handler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.inner.Enabled(ctx, level)
}

// WithAttrs implements [slog.Handler].
func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{h.inner.WithAttrs(attrs), h.queue}
}

// WithGroup implements [slog.Handler].
func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.inner.WithGroup(name), h.queue}
}

// Handle implements [slog.Handler].
func (h handler) Handle(ctx context.Context, r slog.Record) error {
	ctx = context.WithoutCancel(ctx)
	detached, size := slog.NewRecord(r.Time, r.Level, r.Message, r.PC), len(r.Message)

	for a := range r.Attrs {
		a = detach(a)
		detached.AddAttrs(a)
		size += attrSize(a)
	}

	h.queue.submit(&line{size: size, write: func() error { return h.inner.Handle(ctx, detached) }})

	return nil
}

// attrSize estimates the bytes that an attribute holds after detach has copied it.
func attrSize(a slog.Attr) int {
	size := len(a.Key)

	if a.Value.Kind() == slog.KindGroup {
		for _, member := range a.Value.Group() {
			size += attrSize(member)
		}

		return size
	}

	if a.Value.Kind() == slog.KindString {
		return size + len(a.Value.String())
	}

	if a.Value.Kind() != slog.KindAny {
		return size
	}

	if s, ok := a.Value.Any().(snapshot); ok {
		return size + len(s.text) + len(s.json)
	}

	return size + len(a.Value.String()) // an error, or a copied slice or struct
}
