package follow

import (
	"context"
	"errors"
	"fmt"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/base/membudget"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
	"github.com/segue-cluster/segue/node/internal/calls/router"
	"github.com/segue-cluster/segue/node/internal/core/eventlog"
	"github.com/segue-cluster/segue/stream"
)

// A Relay turns a stream into server-sent events for one remote client.
type Relay struct {
	Feeds  *Service
	Topic  Topic
	Query  JSONQuery           // may be nil
	Render func(*Batch) []byte // returns the client's view of a batch, such as [Batch.Text]
	Yield  func([][]byte, error) bool
}

// Run sends the events of the stream. If the client gave a query, Run also sends its answer, a snapshot for later
// events to update: at the start unless the client resumes from a cursor, and again whenever the client has missed
// events (a gap) or its cursor is unknown to the log (a reset).
func (r *Relay) Run(ctx context.Context, from eventlog.Start) {
	stale := true
	if r.Query == nil || !from.Oldest {
		stale = r.sendEvents(ctx, from)
	}

	for stale {
		at, ok := r.sendAnswer(ctx)
		stale = ok && r.sendEvents(ctx, eventlog.Start{After: at})
	}
}

// sendAnswer repeats the query until it succeeds.
func (r *Relay) sendAnswer(ctx context.Context) (at eventlog.Position, ok bool) {
	var reported error

	memory := &membudget.Claim{Pool: r.Feeds.Memory.Requests}
	defer memory.Release()

	for {
		reply, at, err := r.Query(membudget.With(ctx, memory))
		if err == nil {
			frame := apiwire.Frame{ID: string(at.Cursor()), Event: apiwire.EventAnswer, Data: apiwire.DataLine(reply)}
			text := frame.Append(nil)
			memory.Keep(cap(text))

			return at, r.Yield([][]byte{text}, nil)
		}

		memory.Release()

		open := ctx.Err() == nil && (SameError(err, reported) || r.Yield(nil, err))

		// A timeout ends the stream, so that the client can reconnect through another node.
		if !open || errors.Is(err, router.ErrPoisonRequest) || errors.Is(err, segue.ErrDeadline) || !clock.Pause(ctx, RetryPause) {
			return at, false
		}

		reported = err
	}
}

// sendEvents sends events until the connection ends, or until a gap or reset makes the query's answer stale.
func (r *Relay) sendEvents(ctx context.Context, from eventlog.Start) (stale bool) {
	var text [][]byte

	for batches, err := range r.Feeds.Follow(ctx, r.Topic, from) {
		for i := range batches {
			if frame := r.interruption(&batches[i]); frame != nil {
				return r.Yield(append(text, frame), nil)
			}

			text = append(text, r.Render(&batches[i]))
		}

		if r.Topic.Format.Masked && errors.Is(err, segue.ErrPoisoned) { // the text of a panic may quote masked fields
			err = fmt.Errorf(`%s: see "segue processes get": %w`, r.Topic.Addr, segue.ErrPoisoned)
		}

		if !r.Yield(text, err) {
			break
		}

		clear(text)
		text = text[:0]
	}

	return false
}

// interruption returns the frame for the first gap or reset of a batch, or nil if there is none or the client gave
// no query. The frame has no cursor, so a client that reconnects before the new answer gets both the frame and the
// answer.
func (r *Relay) interruption(b *Batch) []byte {
	for i := 0; r.Query != nil && i < len(b.Items); i++ {
		if x := &b.Items[i]; x.Type != stream.Event {
			return apiwire.FrameOf(apiwire.Item{Type: x.Type, Missed: x.Missed}).Append(nil)
		}
	}

	return nil
}
