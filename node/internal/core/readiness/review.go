package readiness

import (
	"context"
	"errors"

	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/wire"
)

// A Hold keeps a compatible release unready. The zero Hold lets it become ready.
type Hold struct {
	Reason   string
	Rejected bool   // only an operator or another deployment can end the hold
	Progress string // the part of Reason that other nodes should show
}

func (h Hold) err() error {
	if h.Rejected {
		return errors.New(h.Reason)
	}

	return PendingError(h.Reason)
}

// Held reports whether the release is compatible, but a [Hold] keeps the node unready.
func (l *Latch) Held() bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	return l.hold.Reason != "" && l.closed != nil
}

// await waits until review returns no hold. It reports false if ctx ends first.
func (l *Latch) await(ctx context.Context, review func() Hold) bool {
	for h := review(); h.Reason != ""; h = review() {
		l.setHold(ctx, h)

		if !clock.Pause(ctx, pollEvery) {
			return false
		}
	}

	return true
}

func (l *Latch) setHold(ctx context.Context, h Hold) {
	var before Hold

	h.Reason = wire.Clip(printable(h.Reason), 2*ownership.MaxTextLen)
	h.Progress = wire.Clip(printable(h.Progress), ownership.MaxTextLen)

	l.update(func() {
		before = l.hold
		if l.closed != nil {
			l.hold, l.closed = h, h.err()
		}
	})

	switch {
	case h.Rejected && !before.Rejected:
		l.log.ErrorContext(ctx, "release was rejected; this node stays unready", "reason", h.Reason)
	case before.Reason == "":
		l.log.InfoContext(ctx, "this node stays unready during the automatic rollout", "reason", h.Reason)
	}
}
