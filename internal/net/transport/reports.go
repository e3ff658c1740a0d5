package transport

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"time"
)

// reportEvery is the minimum interval between log lines with the same reason, so that unauthenticated peers cannot
// flood the log.
const reportEvery = 10 * time.Second

// reports logs the failures of inbound connections, with a rate limit.
type reports struct {
	logger *slog.Logger

	mu    sync.Mutex // guards the fields below
	last  map[Reason]time.Time
	quiet map[Reason]int // lines suppressed since the last one that was logged
}

func newReports(l *slog.Logger) *reports {
	return &reports{logger: l, last: make(map[Reason]time.Time), quiet: make(map[Reason]int)}
}

func (r *reports) refused(ctx context.Context, reason Reason, remote net.Addr, err error) {
	level := slog.LevelWarn

	switch reason {
	case Gone, Timeout, NotTLS, RateLimited, Crowded, Cancelled:
		level = slog.LevelDebug // routine on an open port
	case Handshake, PeerRefused, BadIntro, Unresolved:
	}

	more, ok := r.due(reason, time.Now())
	if !ok {
		return
	}

	r.logger.Log(ctx, level, "connection refused", "reason", string(reason), "remote", remote.String(), "error", err,
		"not_logged", more)
}

func (r *reports) acceptFailed(ctx context.Context, err error) {
	const accept = "accept"

	if more, ok := r.due(accept, time.Now()); ok {
		r.logger.ErrorContext(ctx, "failed to accept connections", "error", err, "not_logged", more)
	}
}

// due reports whether a line for reason may be logged now, and how many were suppressed since the last one.
func (r *reports) due(reason Reason, now time.Time) (quiet int, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if last, seen := r.last[reason]; seen && now.Sub(last) < reportEvery {
		r.quiet[reason]++

		return 0, false
	}

	quiet = r.quiet[reason]
	r.last[reason], r.quiet[reason] = now, 0

	return quiet, true
}
