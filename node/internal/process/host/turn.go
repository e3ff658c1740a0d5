package host

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clustertime"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// A Turn is one execution of a handler. Package node documents its methods.
type Turn struct {
	h       *Host
	p       *process
	state   any             // pointer to the state, even one that this turn creates
	effect  *handoff.Effect // nil once the handler has returned
	token   segue.Token
	handler *kind.Handler // nil on a copy
	now     time.Time     // zero until it is asked for
	extras  *turnExtras   // allocated on first use

	snapshot image.Snapshot // empty for a query

	reads    bool // the message is a query
	exists   bool // the process had a state before the turn, or its loader has found one
	ended    bool
	panicked bool
	returned bool // the handler has returned
}

// turnExtras holds the fields that most turns do not need, which keeps the allocation per turn small.
type turnExtras struct {
	log      *slog.Logger // names the process; nil until it is asked for
	rand     *rand.Rand
	span     Span                     // nil if its caller has no trace
	sent     []handoff.Outgoing       // messages to add to the outbox when the turn ends
	set      map[string]*timerRequest // timers set in this turn; nil for a canceled one
	more     int                      // net change in the number of timers once the turn has committed
	requests int                      // calls of After

	sending tally  // of the field sent
	full    *stall // the latest full queue that Send has met
	fired   firing // the timer whose turn this is
	evicted bool

	margin  clustertime.Margin // the uncertainty of Turn.now
	scope   *callScope         // nil until it is asked for
	refused error              // fails a query that called End or Cancel, which return no error
}

// ensureExtras returns the extras for writing, and allocates them if necessary.
func (t *Turn) ensureExtras() *turnExtras {
	if t.extras == nil {
		t.extras = &turnExtras{}
	}

	return t.extras
}

var noExtras turnExtras

// peekExtras returns the extras for reading, without allocating them.
func (t *Turn) peekExtras() *turnExtras { return cmp.Or(t.extras, &noExtras) }

// timerRequest is a timer that is to be set when the turn has ended.
type timerRequest struct {
	after  time.Duration
	period time.Duration // zero if it fires once
	body   handoff.Body
	order  int // counts the requests of the turn
}

// Address returns the address of the process.
func (t *Turn) Address() segue.Address { return t.p.Addr }

// Key returns the key of the process.
func (t *Turn) Key() string { return t.p.Addr.Key }

// Token returns the fencing token.
func (t *Turn) Token() segue.Token { return t.token }

// Now returns a time that is constant during the turn.
func (t *Turn) Now() clustertime.Instant {
	if t.now.IsZero() {
		now := t.h.images.Time() // most turns do not ask
		t.now = now.Add(t.peekExtras().fired.early(now.Time))

		if now.Margin != (clustertime.Margin{}) {
			t.ensureExtras().margin = now.Margin
		}
	}

	return clustertime.Instant{Time: t.now, Margin: t.peekExtras().margin}
}

// Rand returns a source of random numbers.
func (t *Turn) Rand() *rand.Rand {
	r := t.ensureExtras()
	if r.rand == nil {
		r.rand = rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	}

	return r.rand
}

// Log returns a logger that names the process.
func (t *Turn) Log() *slog.Logger {
	r := t.ensureExtras()
	if r.log == nil {
		r.log = t.h.log.With("process", t.p.Addr.String())
	}

	return r.log
}

// MaxTimers limits the timers of one process.
const MaxTimers = 1024

// never caps the delay of a timer, so that adding it to any node's clock cannot overflow.
const never time.Duration = math.MaxInt64 / 2

// After sets a timer.
func (t *Turn) After(id string, d time.Duration, message any) error {
	if t.returned {
		return fmt.Errorf("timer %q of %s: the Turn's handler has already returned; "+
			"set timers from within the handler, or send a message: %w",
			id, t.p.Addr, segue.ErrBadRequest)
	}

	if t.reads {
		return t.readOnly("After")
	}

	if id == "" || len(id) > segue.MaxKeyLen {
		return fmt.Errorf("timer ID has %d bytes, want 1 to %d: %w", len(id), segue.MaxKeyLen, segue.ErrBadRequest)
	}

	if (id == idleTimer && t.p.kind.IdleTimeout > 0) || strings.HasPrefix(id, image.HeldPrefix) {
		return fmt.Errorf("timer ID %q is reserved: %w", id, segue.ErrBadRequest)
	}

	h, message, err := t.p.kind.Route(message)
	if err != nil {
		return err
	}

	body, err := codec.EncodeBody(h.Name, h.Message, message)
	if err != nil {
		return err
	}

	r, fresh := t.ensureExtras(), !t.armed(id)
	if fresh && t.p.atTimerLimit(r.more) {
		return fmt.Errorf("%s has reached the limit of %d timers: %w", t.p.Addr, MaxTimers, segue.ErrTooLarge)
	}

	if fresh {
		r.more++
	}

	r.requests++
	t.request(id, &timerRequest{after: min(max(d, 0), never), body: body, order: r.requests})

	return nil
}

// request records a timer that is to be set or, if it is nil, canceled.
func (t *Turn) request(id string, set *timerRequest) {
	r := t.ensureExtras()
	if r.set == nil {
		r.set = map[string]*timerRequest{}
	}

	r.set[id] = set
}

// Cancel cancels a timer.
func (t *Turn) Cancel(id string) {
	if !t.permit("Cancel") || !t.armed(id) {
		return
	}

	t.ensureExtras().more--
	t.request(id, nil)
}

// armed reports whether the process has a timer, as this turn sees it.
func (t *Turn) armed(id string) bool {
	if set, ok := t.peekExtras().set[id]; ok {
		return set != nil
	}

	return !t.peekExtras().fired.consumes(id) && t.p.hasTimer(id)
}

// fire makes this the turn of a timer. The process keeps the timer until the turn commits.
func (t *Turn) fire(f firing) {
	r := t.ensureExtras()

	r.fired = f
	if f.period == 0 && f.timer != nil && !f.holdsMessage() {
		r.more--
	}
}

// End ends the process after the turn.
func (t *Turn) End() {
	if t.permit("End") {
		t.ended = true
	}
}

// permit reports whether a method may change the process, and fails the turn if it is a
// query. The effects of a query would reach neither a mirror nor the source of a handoff.
func (t *Turn) permit(method string) bool {
	if t.returned {
		return false
	}

	if t.reads {
		t.ensureExtras().refused = t.readOnly(method)
	}

	return !t.reads
}

func (t *Turn) readOnly(method string) error {
	return fmt.Errorf("%s: a query is read-only and cannot call Turn.%s; use node.Declare or node.On for its handler: %w",
		t.p.Addr, method, segue.ErrBadRequest)
}

// Context returns a context that carries the turn's span, and the deadline and callers that its calls inherit.
func (t *Turn) Context() context.Context {
	ctx := t.scope().context()
	if span := t.peekExtras().span; span != nil {
		ctx = span.Context(ctx)
	}

	return ctx
}

// endSpan ends the turn's span, if any. It records only an error's code, since the text may quote the state.
func (t *Turn) endSpan(err error) {
	switch span := t.peekExtras().span; {
	case span == nil:
	case t.panicked:
		span.End(string(segue.ErrPoisoned.Code()))
	case err != nil:
		span.End(string(segue.ErrHandler.Code()))
	default:
		span.End("")
	}
}

// A Span is the tracing span of a turn.
type Span interface {
	Context(ctx context.Context) context.Context
	End(failed string, attrs ...slog.Attr)
}
