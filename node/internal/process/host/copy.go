package host

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

var errReplayCall = fmt.Errorf("a handler that runs on a rehearsal's copy cannot reach other processes: %w", segue.ErrRefused)

// A Copy is the input of a turn whose effects are returned instead of applied.
type Copy struct {
	Content *image.Content // loaded, and of a kind of this host; the handler changes its state
	Timers  []handoff.Timer
	Fired   string // the ID of the timer whose turn this is
	Handler *kind.Handler
	Message any
	Now     time.Time
	Seed    uint64 // seeds the turn's random numbers
}

// A CopyResult is the outcome of a turn on a [Copy].
type CopyResult struct {
	Reply    any
	Err      error
	Panicked bool
	Called   bool // a call with the turn's context was refused
	Ended    bool
	Sent     []handoff.Outgoing
	Timers   []TimerChange // in no order
}

// A TimerChange is a timer that a turn has set or canceled.
type TimerChange struct {
	ID            string
	After, Period time.Duration
	Body          *handoff.Body // nil if it was canceled
}

// RunOnCopy runs a handler on the calling goroutine, for a process that the host does not know.
func (h *Host) RunOnCopy(c *Copy) CopyResult {
	p := &process{Content: *c.Content, kind: h.kinds[c.Content.Addr.Kind], timers: map[string]*timer{}, dropped: true}
	for _, t := range c.Timers {
		if t.ID != c.Fired || p.periodOf(t.ID) > 0 {
			p.timers[t.ID] = &timer{index: -1}
		}
	}

	x := &turnExtras{
		log: slog.New(slog.DiscardHandler), rand: rand.New(rand.NewPCG(c.Seed, 0)), scope: &callScope{addr: p.Addr, replay: true},
	}
	t := &Turn{h: h, p: p, state: p.State, reads: c.Handler.Query, now: c.Now, extras: x}

	reply, err := h.call(t, c.Handler, c.Message)
	res := CopyResult{Reply: reply, Err: err, Panicked: t.panicked, Called: x.scope.called.Load(), Ended: t.ended, Sent: x.sent}

	if x.refused != nil {
		res.Err = x.refused
	}

	for id, set := range x.set {
		change := TimerChange{ID: id}
		if set != nil {
			change = TimerChange{ID: id, After: set.after, Period: set.period, Body: &set.body}
		}

		res.Timers = append(res.Timers, change)
	}

	return res
}

// ReplayContext returns a context whose calls are refused, and a function that reports whether a call was attempted.
func ReplayContext(ctx context.Context, addr segue.Address) (_ context.Context, called func() bool) {
	s := &callScope{addr: addr, replay: true}

	return context.WithValue(ctx, scopeKey{}, s), s.called.Load
}

// RefuseReplay returns an error if the caller is a handler in a replay.
func (h *Host) RefuseReplay(ctx context.Context) error {
	if s, _ := ctx.Value(scopeKey{}).(*callScope); h.fromReplay(s) {
		return errReplayCall
	}

	return nil
}

// fromReplay reports whether a call comes from a replay, and if so records the attempt. It checks the scope from the
// call's context, which may be nil, and then the goroutine, because a handler may use another context.
func (h *Host) fromReplay(s *callScope) bool {
	if s != nil && s.replay {
		s.called.Store(true)

		return true
	}

	return h.InReplay != nil && h.InReplay()
}
