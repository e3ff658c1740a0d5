//go:build scenarios || simulation

package sim_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"
)

// maxLines is the number of log records that are kept for a failure report.
const maxLines = 4000

// lines holds the latest log records of all nodes.
type lines struct {
	mu   sync.Mutex // guards the field below
	list []line
}

type line struct {
	at     time.Duration
	node   string
	record slog.Record
	with   []slog.Attr
}

func (l *lines) add(x line) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if len(l.list) >= 2*maxLines {
		l.list = append(l.list[:0], l.list[maxLines:]...)
	}

	l.list = append(l.list, x)
}

// String formats the last records.
func (l *lines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()

	var b strings.Builder

	for _, x := range l.list[max(0, len(l.list)-maxLines):] {
		fmt.Fprintf(&b, "%12.6f %-3s %s", x.at.Seconds(), x.node, x.record.Message)

		attr := func(a slog.Attr) bool {
			fmt.Fprintf(&b, " %s=%v", a.Key, a.Value)

			return true
		}

		for _, a := range x.with {
			attr(a)
		}

		x.record.Attrs(attr)
		b.WriteByte('\n')
	}

	return b.String()
}

// A journal is the log handler of one node. It keeps the records, and tracks leadership from them.
type journal struct {
	w    *world
	node string
	with []slog.Attr
}

// Enabled implements [slog.Handler].
func (j *journal) Enabled(_ context.Context, l slog.Level) bool { return l >= j.w.level }

// Handle implements [slog.Handler].
func (j *journal) Handle(_ context.Context, r slog.Record) error {
	j.w.lines.add(line{time.Since(j.w.began), j.node, r.Clone(), j.with})

	if r.Message == "this node is now the leader" {
		r.Attrs(func(a slog.Attr) bool {
			if a.Key == "term" {
				j.w.leads(j.node, a.Value.Uint64())
			}

			return true
		})
	}

	return nil
}

// WithAttrs implements [slog.Handler].
func (j *journal) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &journal{j.w, j.node, append(slices.Clip(j.with), attrs...)}
}

// WithGroup implements [slog.Handler].
func (j *journal) WithGroup(string) slog.Handler { return j }
