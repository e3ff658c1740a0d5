package seguetest

import (
	"log/slog"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node"
)

// A Turn lets a unit test call handlers as plain functions: pass them the embedded Turn. It
// validates and encodes timers and messages as a node does, but only records them. Effects
// accumulate if several handlers use it.
//
// Its Rand has a fixed seed, and its Log writes to the test's output. It has no deadline, runs
// no lifecycle hooks, and does not enforce that queries are read-only.
type Turn struct {
	*node.Turn

	tb       testing.TB
	recorder *node.TurnRecorder
}

// A Timer is a recorded call of [node.Turn.After] or [node.Turn.Every].
type Timer struct {
	After   time.Duration // until it first fires
	Period  time.Duration // zero if it fires once
	Message any           // as its handler would receive it
}

// A Send is a recorded call of [node.Turn.Send].
type Send struct {
	To      string // the receiver's address, with an alias of its kind replaced by the kind's name
	Message any    // as its handler would receive it
}

// NewTurn returns a turn of the process at address. The kinds must include that of the process
// and those that it sends to. It needs neither a [Cluster] nor testing/synctest.
func NewTurn(tb testing.TB, address string, kinds ...node.Kind) *Turn {
	tb.Helper()

	r, err := node.NewTurnRecorder(address, slog.New(slog.NewTextHandler(tb.Output(), nil)), kinds...)
	if err != nil {
		tb.Fatalf("seguetest: turn of %s: %v", address, err)
	}

	return &Turn{Turn: r.Turn(), tb: tb, recorder: r}
}

// SetNow sets the result of [node.Turn.Now], which by default is the time at which Now was first called. No timer
// fires.
func (t *Turn) SetNow(now time.Time) { t.recorder.SetNow(now) }

// SetToken sets the fencing token that [node.Turn.Token] returns, which by default is zero.
func (t *Turn) SetToken(token segue.Token) { t.recorder.SetToken(token) }

// Ended reports whether End was called.
func (t *Turn) Ended() bool { return t.recorder.Ended() }

// Timers returns the timers that are set, by ID. Cancel removes one, and End all of them. To
// test a cancellation, set the timer before calling the handler.
func (t *Turn) Timers() map[string]Timer {
	t.tb.Helper()

	timers := map[string]Timer{}

	err := t.recorder.EachTimer(func(id string, after, period time.Duration, message any) { timers[id] = Timer{after, period, message} })
	if err != nil {
		t.tb.Fatalf("seguetest: %v", err)
	}

	return timers
}

// Sent returns the sent messages in order.
func (t *Turn) Sent() (sent []Send) {
	t.tb.Helper()

	if err := t.recorder.EachSent(func(to string, message any) { sent = append(sent, Send{to, message}) }); err != nil {
		t.tb.Fatalf("seguetest: %v", err)
	}

	return sent
}
