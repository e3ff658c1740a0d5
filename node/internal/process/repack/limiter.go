package repack

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/prompt"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/memlimit"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

const (
	footprintSamples = 64      // values from which the size of a decoded state is estimated
	firstExpansion   = 8       // assumed ratio of decoded to encoded size, until a state of the kind was measured
	readingEvery     = 32      // without pressure, one in this many turns takes a memory reading
	processBytes     = 1 << 10 // the entries and the cached reply of a process
	largeState       = 1 << 20 // decoded bytes; a larger state is packed on arrival only under pressure, as that lengthens the pause
)

func footprint(state any) int { return wire.Footprint(state, footprintSamples) }

// A Limiter asks the governor before each turn, and charges it for the states that are decoded.
type Limiter struct {
	memory *memlimit.Governor
	kinds  map[string]*limitedKind
	log    *slog.Logger

	Unwritable Unwritable
}

type limitedKind struct {
	*kind.Kind

	expansion atomic.Int64 // ratio of decoded to encoded size, as last measured
	congested handoff.Limits
}

// staysSmall reports whether decoding a state takes no lasting memory.
func (k *limitedKind) staysSmall() bool {
	return packs(k.Kind, image.Pressure) || (k.Compact && k.Activate == nil)
}

// NewLimiter returns a limiter for the kinds of a host.
func NewLimiter(memory *memlimit.Governor, kinds map[string]*kind.Kind, h Host, log *slog.Logger) *Limiter {
	l := &Limiter{memory: memory, kinds: map[string]*limitedKind{}, log: log, Unwritable: Unwritable{host: h, memory: memory, log: log}}

	for name, k := range kinds {
		gated := &limitedKind{Kind: k, congested: k.Limits.WithDefaults()}
		gated.congested.Mailbox = min(gated.congested.Mailbox, memlimit.CongestedMailbox)
		gated.expansion.Store(firstExpansion)
		l.kinds[name] = gated
	}

	return l
}

// Limits wraps usual, which returns the limits of a kind, so that mailboxes shrink while the node is congested. Requests
// that are already queued stay.
func (l *Limiter) Limits(usual func(string) *handoff.Limits) func(string) *handoff.Limits {
	return func(name string) *handoff.Limits {
		if l.memory.Level() >= memlimit.Congested && l.kinds[name] != nil {
			return &l.kinds[name].congested
		}

		return usual(name)
	}
}

// AdmitTurn implements [host.Hooks].AdmitTurn.
func (l *Limiter) AdmitTurn(x host.Process, need host.Need) (done func(), err error) {
	if l.memory.Limited() {
		err = l.admitByLevel(x, need)

		switch {
		case err != nil:
		case l.dueForWeighing(x, need):
			return l.admitBySize(x)
		case need == host.NeedBuiltin && x.Effect.Request.Body.Name == host.CaptureMessage:
			return l.AdmitCopy(x)
		}
	}

	return nil, err
}

// admitByLevel judges a turn by the node's usage, and decodes its state.
func (l *Limiter) admitByLevel(x host.Process, need host.Need) error {
	if _, unopened := x.Unopened(); !unopened && x.State != nil && l.memory.Level() < memlimit.Recovered && rand.N(readingEvery) != 0 {
		return nil
	}

	if x.Open() != nil {
		return nil // the turn reports the damaged record
	}

	k, encoded := l.kinds[x.Addr.Kind], x.EncodedSize()
	turn := memlimit.Turn{Process: x.Addr, Cause: l.causeOf(x, need), Outbox: len(x.Outbox())}
	turn.Repacks = need == host.NeedCheck || k.staysSmall()
	turn.Message = x.Effect.Request.Want == host.WantNothing

	// A turn that only checks the state counts as a delivery, because it starts the deliveries and the idle expiry that free memory.
	if need == host.NeedCheck && k.Activate == nil && !k.HasContainers() {
		turn.Cause, turn.Outbox = memlimit.Delivery, 0
	}

	if need != host.NeedCheck || !x.Is(image.Live) {
		turn.Decodes = encoded * int(k.expansion.Load())
	}

	if err := l.memory.AdmitTurn(turn); err != nil {
		return refusal(x, turn, err)
	}
	defer l.memory.Decoded(turn)

	if turn.Decodes > 0 && x.Load() == nil && x.State != nil { // after a failure, the turn reports the parked process
		k.expansion.Store(int64(l.charge(&x.Content, need == host.NeedCheck)/encoded + 1))
	}

	return nil
}

func refusal(x host.Process, turn memlimit.Turn, err error) error {
	if turn.Outbox > 0 {
		return fmt.Errorf("%s has undelivered messages (%d): %w", x.Addr, turn.Outbox, err)
	}

	return fmt.Errorf("%s: %w", x.Addr, err)
}

func (l *Limiter) causeOf(x host.Process, need host.Need) memlimit.Cause {
	switch req := x.Effect.Request; {
	case need == host.NeedBuiltin, l.memory.Level() >= memlimit.Full && deletes(x.Kind(), &req.Body):
		return memlimit.Reserved
	case x.Effect.Timer != "" || req.Want == host.WantNothing:
		return memlimit.Delivery
	case req.N != 0:
		return memlimit.Write
	}

	return memlimit.Read
}

// deletes reports whether a message is known to end its process.
func deletes(k *kind.Kind, body *handoff.Body) bool {
	h := k.Handlers[body.Name]
	if h == nil || !h.MayDelete {
		return false
	}

	message, _ := codec.DecodeBody(h.Message, body) // the turn reports a malformed message
	d, ok := message.(prompt.Deletion)

	return ok && d.Deletes(prompt.Mark{})
}

// Created implements [host.Hooks].Created. Without the charge, an import would overshoot the level at which new
// processes are refused, until the next garbage collection.
func (l *Limiter) Created(state any) {
	if l.memory.Level() >= memlimit.Sparing {
		l.memory.Charge(processBytes + footprint(state))
	}
}

// Arrived implements [host.Hooks].Arrived.
func (l *Limiter) Arrived(c *image.Content) {
	if l.memory.Limited() && c.State != nil {
		l.charge(c, true)
	}
}

// charge accounts for a state that has just been decoded, and returns its size. If it can, it instead packs a
// state that was only checked, so that a node needs no more memory for a process than its record took.
func (l *Limiter) charge(c *image.Content, onlyChecked bool) int {
	size := footprint(c.State)

	if !onlyChecked || !l.worthPacking(c, size) || !c.Repack() {
		l.memory.Charge(size)
	}

	return size
}

// worthPacking reports whether to pack a state that was decoded only for a check. Packing begins well before the node is
// under memory pressure, because sweeps can later pack neither the members of a block nor states with pointers.
func (l *Limiter) worthPacking(c *image.Content, size int) bool {
	from := memlimit.Sparing
	if size > largeState {
		from = memlimit.Reclaiming
	}

	k, level := l.kinds[c.Addr.Kind], l.memory.Usage().Level()
	if k.Activate != nil || level < from {
		return false
	}

	return (level >= memlimit.Exhausted && !k.staysSmall()) || size > wire.WeighAll(c.State, footprintSamples)*3/2
}
