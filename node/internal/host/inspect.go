package host

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node/internal/pending"
)

// inspectTimeout is how long a copy waits for the turns that a process has before
// it. To make it may take longer.
const inspectTimeout = time.Second

// copyMessage is the message of a request for a copy: no kind can have it.
const copyMessage = "segue.copy"

// inspections are the copies of processes that are wanted. Each is asked for like a
// declared read, so that it is made between two turns, in the order of the
// mailbox, and nothing else has to know of it.
type inspections struct {
	last   atomic.Uint64
	wanted sync.Map // handoff.ClientID of the request -> *copied
}

// Inspection is a process as it was between two turns, at the head of this release: of a
// large one a sample.
type Inspection struct {
	sizeOnly bool // only its weight is wanted
	size     stateSize

	CheckOnly   bool // only the state check is wanted
	Unencodable error

	Sealed  handoff.Sealed
	Record  handoff.Record // what is in sealed
	Took    time.Duration  // to encode it: so long it served nobody
	Failure *Failure       // it cannot be encoded
	Parked  bool           // this release cannot read it
	Altered *Failure       // its Go value would differ after a move
	ended   bool           // there is no such process any more
	done    chan struct{}  // closed when the fields above are set
}

// isCopy reports whether a turn is to make a copy. It is asked for every turn.
func isCopy(e *handoff.Effect) bool {
	return e.Request != nil && e.Request.Client[0] == handoff.ClientCopy
}

// copy carries out such a turn. A request that came from elsewhere, with a shard
// that moved, is refused.
func (h *Host) copy(p *process, e *handoff.Effect) handoff.Ran {
	v, ok := h.copies.wanted.LoadAndDelete(e.Request.Client)
	if !ok {
		return refuse(fmt.Errorf("%s moved: %w", p.addr, segue.ErrRetry))
	}

	c, ok := v.(*Inspection)
	if !ok {
		return refuse(segue.ErrInternal)
	}

	defer close(c.done)

	if c.ended = !e.Exists || p.onlySent(); c.ended {
		return handoff.Ran{Exists: e.Exists}
	}

	if c.sizeOnly {
		_ = h.load(p) // what cannot be read has the weight of its record
		c.size = p.estimateSize()

		return handoff.Ran{Exists: true}
	}

	began := time.Now()

	if c.CheckOnly {
		if p.large == nil || p.large.in == nil { // otherwise it is still being decoded
			c.Unencodable = p.checkState(math.MaxInt)
		}

		c.Took = time.Since(began)

		return handoff.Ran{Exists: true}
	}

	sample := h.sample(p)
	sealed, err := h.sealExtract(p, handoff.Peer{}, e.Ver, nil, sample)
	c.Sealed, c.Took = sealed, time.Since(began)

	if err != nil {
		c.Failure = FailureOf(p.addr, err)
	} else if err := h.survives(p, sealed, sample); err != nil {
		c.Altered = FailureOf(p.addr, err)
	}

	c.Parked = h.unreadable(p)

	return handoff.Ran{Exists: true}
}

// survives compares the live state, or its sample, with what its record decodes to.
func (h *Host) survives(p *process, sealed handoff.Sealed, sample *extract) error {
	r, err := sealed.Record(h.now())

	switch {
	case err != nil || p.state == nil || r.Codec != handoff.CodecMsgpack:
		return err
	case sample != nil:
		return schema.Survives(p.kind.State, sample.state, r.State, schema.Ordinary)
	}

	return schema.Survives(p.kind.State, p.state, r.State, schema.Everything)
}

// CopyOf returns a copy of a process that this node owns, or why none was made:
// [segue.ErrNotFound] if the process has ended.
func (h *Host) CopyOf(ctx context.Context, shard segue.ShardID, addr segue.Address) (*Inspection, error) {
	return h.Inspect(ctx, shard, addr, &Inspection{})
}

// Inspect has something copied between two turns of a process.
func (h *Host) Inspect(ctx context.Context, shard segue.ShardID, addr segue.Address, c *Inspection) (*Inspection, error) {
	c.done = make(chan struct{})
	req := &handoff.Request{
		Client: handoff.ClientID{handoff.ClientCopy}, Body: handoff.Body{Name: copyMessage}, Deadline: int64(inspectTimeout),
	}
	binary.BigEndian.PutUint64(req.Client[8:], h.copies.last.Add(1))

	h.copies.wanted.Store(req.Client, c)

	w, until := pending.NewWaiter(), time.Now().Add(inspectTimeout)
	ticket := h.Pending.Add(shard, &w, nil)
	h.driver.Request(shard, addr, req, ticket)

	answered := h.Pending.Wait(ctx, ticket, &w, inspectTimeout, until)
	o := &w.Outcome

	if _, waits := h.copies.wanted.LoadAndDelete(req.Client); waits { // it never began
		switch {
		case !answered:
			return nil, fmt.Errorf("%s: %w", addr, segue.ErrOutcomeUnknown)
		case o.Redirect:
			return nil, fmt.Errorf("shard %d moved: %w", shard, segue.ErrNotOwner)
		}

		return nil, segue.FromCode(o.Refusal, o.Detail)
	}

	select {
	case <-c.done:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}

	switch {
	case c.ended:
		return nil, fmt.Errorf("%s does not exist: %w", addr, segue.ErrNotFound)
	case c.Failure != nil, c.sizeOnly, c.CheckOnly:
		return c, nil
	}

	var err error

	c.Record, err = c.Sealed.Record(h.now())

	return c, err
}
