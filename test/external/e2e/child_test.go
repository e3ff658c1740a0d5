package e2e_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
)

// The descriptors of a child's pipes, behind the three standard ones.
const (
	ordersFD  = 3
	reportsFD = 4
)

// A report is a line that a child writes.
type report struct {
	Up  *up  `json:"up,omitempty"`  // once, when its ports are bound
	Hit *hit `json:"hit,omitempty"` // a step was reached; the child waits there
	Set bool `json:"set,omitempty"` // the order to stop at steps is in force
}

type up struct {
	Name  string      `json:"name"` // of the node
	Addrs admin.Addrs `json:"addrs"`
}

// A hit is a step of a session at which a node waits until it is let go.
type hit struct {
	ID    int           `json:"id"`
	Step  step          `json:"step"`
	Shard segue.ShardID `json:"shard"` // 0 for flipped, which does not know it
}

// An order is a line that the parent writes.
type order struct {
	Stop []step `json:"stop,omitempty"` // at these steps
	Set  bool   `json:"set,omitempty"`  // Stop replaces what was ordered before
	Go   int    `json:"go,omitempty"`   // on from the hit of this id
	Free bool   `json:"free,omitempty"` // on from all hits, and stop nowhere from now on
}

// A step is a named state of a session, at the end that gets into it.
type step string

// The steps. All but two are the roles of docs/internals/handoff.md.
const (
	opening    step = "opening"
	flipping   step = "flipping"
	flipped    step = "flipped" // in flipping: one more process has changed hands
	committing step = "committing"
	aborting   step = "aborting"
	forwarding step = "forwarding"
	ready      step = "ready"
	executing  step = "executing"
	owner      step = "owner" // the target, when its log shows that it won
)

// The changes of who votes in raft, at the leader that made one.
const (
	addNonvoter step = "add_nonvoter"
	promote     step = "promote"
	transfer    step = "transfer"
	remove      step = "remove"
	leads       step = "leads" // the new leader, when the old one has confirmed its first entry
)

// gets is the step at which a frame has come and was not looked at.
func gets(k handoff.FrameKind) step { return step("gets " + k.String()) }

// childWire is a child's end of the pipes.
type childWire struct {
	orders, reports *os.File

	mu      sync.Mutex // guards the fields below
	stop    []step
	hits    int
	waiting map[int]chan struct{}
}

func newChildWire() *childWire {
	return &childWire{
		orders: os.NewFile(ordersFD, "orders"), reports: os.NewFile(reportsFD, "reports"), waiting: map[int]chan struct{}{},
	}
}

// say writes a report. Lines are shorter than what a pipe takes as one.
func (w *childWire) say(r report) {
	b, err := json.Marshal(r)
	if err == nil {
		_, err = w.reports.Write(append(b, '\n'))
	}

	if err != nil {
		os.Exit(1) // the parent is gone
	}
}

// listen follows orders until the parent is gone, and ends the process then.
func (w *childWire) listen() {
	for in := json.NewDecoder(w.orders); ; {
		var o order
		if err := in.Decode(&o); err != nil {
			os.Exit(1)
		}

		w.mu.Lock()

		if o.Set {
			w.stop = o.Stop
		}

		if o.Free {
			w.stop = nil
			for _, c := range w.waiting {
				close(c)
			}

			clear(w.waiting)
		}

		if c := w.waiting[o.Go]; c != nil {
			close(c)
			delete(w.waiting, o.Go)
		}

		w.mu.Unlock()

		if o.Set {
			w.say(report{Set: true})
		}
	}
}

// trace makes a driver stop where it was ordered to.
func (w *childWire) trace() handoff.Trace {
	return handoff.Trace{
		Role: func(shard segue.ShardID, from, to handoff.Role) {
			switch {
			case to == handoff.Idle && (from == handoff.Committing || from == handoff.Aborting):
				w.reached(forwarding, shard) // the target had said already that it needs no more of that
			case to == handoff.Idle, to == handoff.Owner && from != handoff.Ready && from != handoff.Executing:
			default:
				w.reached(step(to.String()), shard)
			}
		},
		Came: func(shard segue.ShardID, k handoff.FrameKind) { w.reached(gets(k), shard) },
		// A session's first process travels alone, so a source that stops here still has others.
		// Any later one may arrive in a block with all the rest.
		Flipped: func(time.Duration, int) { w.reached(flipped, 0) },
	}
}

// logger makes a node stop where it was ordered to when it has changed who votes,
// or leads. Nothing but its log tells of that.
type logger struct {
	slog.Handler

	wire   *childWire
	action step
}

func (l logger) WithAttrs(attrs []slog.Attr) slog.Handler {
	for _, a := range attrs {
		if a.Key == "action" {
			l.action = step(a.Value.String())
		}
	}

	l.Handler = l.Handler.WithAttrs(attrs)

	return l
}

func (l logger) Handle(ctx context.Context, r slog.Record) error {
	err := l.Handler.Handle(ctx, r)

	switch r.Message {
	case "voter configuration changed":
		l.wire.reached(l.action, 0)
	case "this node is now the leader":
		l.wire.reached(leads, 0)
	}

	return err
}

// reached waits, if it was ordered to, until it is let go.
func (w *childWire) reached(s step, shard segue.ShardID) {
	w.mu.Lock()

	if !slices.Contains(w.stop, s) {
		w.mu.Unlock()

		return
	}

	w.hits++
	h := hit{ID: w.hits, Step: s, Shard: shard}
	released := make(chan struct{})
	w.waiting[h.ID] = released
	w.mu.Unlock()

	w.say(report{Hit: &h})
	<-released
}
