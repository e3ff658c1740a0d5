package host

import (
	"context"
	"encoding/binary"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/syncmap"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/pending"
)

// inspectTimeout is how long an inspection waits for the turns that precede it.
const inspectTimeout = time.Second

// inspections are the pending inspections. Each is requested like a query, so that it runs
// between two turns, in the order of the mailbox.
type inspections struct {
	last    atomic.Uint64
	pending syncmap.Map // handoff.ClientID -> func(*process, *handoff.Effect)
}

// An Inspection is what was seen of a process between two turns.
type Inspection struct {
	image.Sample

	Unencodable error
	Parked      bool // this release cannot read it
	Confirmed   bool // the state can no longer be rolled back
}

// CopyOf copies a process that this node owns. It fails with [segue.ErrNotFound] if the process has ended, and
// waits for the turns that precede the copy for at most the given time. It calls also in the same turn, unless that is nil.
func (h *Host) CopyOf(
	ctx context.Context, shard segue.ShardID, addr segue.Address, wait time.Duration, also func(Process, *Inspection),
) (*Inspection, error) {
	c := &Inspection{}

	confirmed, err := h.inspect(ctx, shard, addr, wait, func(p *process, e *handoff.Effect) {
		h.sample(p, e, c)

		if also != nil {
			also(Process{Entry: (*Entry)(p), Effect: e, h: h}, c)
		}
	})
	if err != nil {
		return nil, err
	}

	c.Confirmed = confirmed

	return c, nil
}

func (h *Host) sample(p *process, e *handoff.Effect, c *Inspection) {
	env, err := h.envelope(p, image.Envelope{Ver: e.Ver})
	if err == nil {
		c.Sample, err = h.images.Sample(&p.Content, env)
	}

	c.Unencodable, c.Parked = err, h.unreadable(p)
}

// A Form says how an inspection wants a state.
type Form uint8

// The forms.
const (
	AsIs   Form = iota
	Loaded      // decoded, unless this release cannot read it
)

// Inspect runs look between two turns of a process that this node owns. It fails with [segue.ErrNotFound] if the
// process has ended. After any other error, look may still be running.
func (h *Host) Inspect(ctx context.Context, shard segue.ShardID, addr segue.Address, form Form, look func(*Entry)) error {
	_, err := h.inspect(ctx, shard, addr, inspectTimeout, func(p *process, _ *handoff.Effect) {
		if form == Loaded {
			_ = h.load(p) // look sees that there is no state
		}

		look((*Entry)(p))
	})

	return err
}

// inspect runs look between two turns of a process. It reports whether the reply was released in time, as that of a read is once
// the state that it shows is safe.
func (h *Host) inspect(
	ctx context.Context, shard segue.ShardID, addr segue.Address, wait time.Duration, look func(*process, *handoff.Effect),
) (confirmed bool, _ error) {
	ended, done := false, make(chan struct{})
	req := &handoff.Request{
		Client: handoff.ClientID{handoff.ClientCopy}, Body: handoff.Body{Name: inspectMessage}, Deadline: int64(wait),
	}
	binary.BigEndian.PutUint64(req.Client[8:], h.inspections.last.Add(1))

	h.inspections.pending.Store(req.Client, func(p *process, e *handoff.Effect) {
		defer close(done)

		ended = !e.Exists || p.onlyMessages()
		if !ended {
			look(p, e)
		}
	})

	w, until := pending.NewWaiter(), time.Now().Add(wait)
	ticket := h.pending.Add(shard, &w, nil)
	h.driver.Request(shard, addr, req, ticket)

	answered := h.pending.Wait(ctx, ticket, &w, wait, until)

	switch _, unstarted := h.inspections.pending.LoadAndDelete(req.Client); {
	case !unstarted:
	case !answered:
		return false, fmt.Errorf("%s: %w", addr, segue.ErrOutcomeUnknown)
	case w.Outcome.Redirect:
		return false, fmt.Errorf("shard %d moved: %w", shard, segue.ErrNotOwner)
	default:
		return false, segue.FromCode(w.Outcome.Refusal, w.Outcome.Detail)
	}

	select {
	case <-done:
	case <-ctx.Done():
		return false, context.Cause(ctx)
	}

	if ended {
		return false, NotFound(addr)
	}

	return answered && !w.Outcome.Redirect && w.Outcome.Refusal == "" && w.Outcome.Reply.Code == "", nil
}

// runInspection runs a pending inspection. It refuses an unknown one, such as one forwarded during a handoff.
func (h *Host) runInspection(p *process, e *handoff.Effect) handoff.Ran {
	look, ok := h.inspections.pending.LoadAndDelete(e.Request.Client)
	if !ok {
		return refuse(fmt.Errorf("%s moved: %w", p.Addr, segue.ErrRetry))
	}

	look.(func(*process, *handoff.Effect))(p, e)

	return handoff.Ran{}
}

// CaptureOffer names a reply that holds, in place of a large state, a [bulk.Ref] by which to download it.
const CaptureOffer = "$state.offer"

// capture replies with the state. The caller redacts it, so that the process does not wait for that.
func (h *Host) capture(p *process, e *handoff.Effect) handoff.Ran {
	body, err := codec.EncodeReply(p.kind.State, p.State, &e.Request.Body, 0)
	if err == nil && len(body.Bytes) > wire.MaxRecord {
		body.Name = CaptureOffer
		body.Bytes, err = wire.Marshal(h.offers.Add(h.self.Node, body.Bytes))
	}

	if err != nil {
		return handoff.Ran{Reply: handoff.Reply{Code: segue.CodeOf(err), Detail: fmt.Sprintf("the state of %s: %v", p.Addr, err)}}
	}

	return handoff.Ran{Reply: handoff.Reply{Body: body}}
}

// ServeChunk returns part of a large value for which this node has handed out a [bulk.Ref].
func (h *Host) ServeChunk(_ context.Context, r *bulk.Request) (*bulk.Chunk, error) {
	return h.offers.Serve(r)
}
