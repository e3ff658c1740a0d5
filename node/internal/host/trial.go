package host

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node/internal/answers"
	"github.com/segue-cluster/segue/node/internal/codec"
	"github.com/segue-cluster/segue/node/internal/image"
)

const (
	trialTimeout = 5 * time.Second
	// MaxOutcomeBytes limits the reply, state, timers and messages of one trial together.
	MaxOutcomeBytes = 512 << 10
)

var errTrialCall = fmt.Errorf("a handler that runs on a rehearsal's copy cannot reach other processes: %w", segue.ErrRefused)

// A Trial is a turn on a copy of a process, whose effects are returned instead of applied. It is wire.
type Trial struct {
	Message handoff.Body `msgpack:"m"`
	Now     int64        `msgpack:"n"` // of the turn, in Unix nanoseconds
	Seed    uint64       `msgpack:"s"` // of its random numbers
}

// trials runs one trial at a time, beside those that have timed out.
type trials struct {
	turn    chan struct{} // holds a token while a trial runs
	running atomic.Int32  // including those that timed out
	calls   atomic.Uint64 // refused calls without the turn's context
	stuck   sync.Map      // *Handler -> struct{}
}

// Untriable returns why a handler of a kind must not run on a copy, "" if it may.
func (k *Kind) Untriable(m *Handler) string {
	switch {
	case k.Pure:
		return ""
	case !m.Query:
		return "it is a write, and the kind does not declare node.Pure"
	case k.Activate != nil:
		return "the kind has an activation hook and does not declare node.Pure"
	}

	return ""
}

// Changes returns the changes of behavior that this release declares.
func (h *Host) Changes() (list []answers.Change) {
	for _, k := range h.Kinds {
		for _, m := range k.Handlers {
			list = append(list, m.Changes...)
		}
	}

	return list
}

// Try runs a handler on a copy of the process in a record, and encodes the outcome for an audience.
// It fails only if ctx ends.
func (h *Host) Try(ctx context.Context, addr segue.Address, r *handoff.Record, t *Trial, to image.Audience) (answers.Outcome, error) {
	k := h.Kinds[addr.Kind]
	if k == nil || k.Handlers[t.Message.Name] == nil {
		return answers.Outcome{Skipped: "it has no such handler"}, nil
	}

	m := k.Handlers[t.Message.Name]
	if why := k.Untriable(m); why != "" {
		return answers.Outcome{Skipped: why}, nil
	}

	select {
	case h.trials.turn <- struct{}{}:
		defer func() { <-h.trials.turn }()
	case <-ctx.Done():
		return answers.Outcome{}, context.Cause(ctx)
	}

	late := answers.Outcome{Error: answers.Timeout, Detail: "the handler did not return within " + trialTimeout.String()}
	if _, stuck := h.trials.stuck.LoadOrStore(m, struct{}{}); stuck {
		return late, nil
	}

	run := &trialRun{h: h, kind: k, handler: m, addr: addr, record: r, trial: *t, to: to, done: make(chan answers.Outcome, 1)}
	h.trials.running.Add(1)

	go run.isolated()

	timeout := time.NewTimer(trialTimeout)
	defer timeout.Stop()

	select {
	case o := <-run.done:
		return o, nil
	case <-timeout.C:
		return late, nil
	}
}

// A trialRun is one call of [Host.Try].
type trialRun struct {
	h       *Host
	kind    *Kind
	handler *Handler
	addr    segue.Address
	record  *handoff.Record
	trial   Trial
	to      image.Audience
	done    chan answers.Outcome
}

// isolated is the goroutine of a trial. Application code may panic or end it.
//
//go:noinline
func (x *trialRun) isolated() {
	o := answers.Outcome{Error: answers.Panic, Detail: "runtime.Goexit was called"}

	defer func() {
		if r := recover(); r != nil {
			o.Detail = codec.Clip(fmt.Sprint(r))
		}

		x.h.trials.stuck.Delete(x.handler)
		x.h.trials.running.Add(-1)
		x.done <- o
	}()

	o = x.run()
	if o.Size() > MaxOutcomeBytes {
		o = answers.Outcome{Skipped: fmt.Sprintf("its results exceed %d KiB", MaxOutcomeBytes>>10)}
	}
}

func (x *trialRun) run() answers.Outcome {
	content, err := x.h.Images.LoadCopy(x.addr, *x.record)
	if err != nil || content.State == nil {
		return answers.Outcome{Skipped: "it cannot read the state"}
	}

	message, err := codec.DecodeBody(x.handler.Message, &x.trial.Message)
	if err != nil {
		return answers.Outcome{Error: string(segue.CodeOf(err)), Detail: codec.Clip(err.Error())}
	}

	t := x.newTurn(content)
	calls := x.h.trials.calls.Load()
	reply, err := x.h.call(t, x.handler, message)
	if t.extras.refused != nil {
		err = t.extras.refused
	}

	var o answers.Outcome

	switch {
	case t.extras.scope.called.Load() || x.h.trials.calls.Load() != calls:
		return answers.Outcome{Skipped: "it calls another process"}
	case t.panicked:
		return answers.Outcome{Error: answers.Panic, Detail: codec.Clip(err.Error())}
	case err != nil:
		o.Error, o.Detail = x.classify(err), codec.Clip(err.Error())
	default:
		o.Reply = x.value(x.handler.Reply, func(v schema.Version) ([]byte, error) { return x.handler.Reply.EncodeAs(nil, reply, v) })
	}

	if !x.handler.Query {
		x.addEffects(&o, t)
	}

	return o
}

// newTurn returns a turn of a process that the host does not know, and whose timers are not armed.
func (x *trialRun) newTurn(content *image.Content) *Turn {
	p := &process{Content: *content, kind: x.kind, timers: map[string]*timer{}}
	for _, t := range x.record.Timers {
		p.timers[t.ID] = &timer{index: -1}
	}

	return &Turn{
		h: x.h, p: p, state: p.State, reads: x.handler.Query, now: time.Unix(0, x.trial.Now),
		extras: &turnExtras{
			log: slog.New(slog.DiscardHandler), rand: rand.New(rand.NewPCG(x.trial.Seed, 0)), scope: &callScope{addr: x.addr, trial: true},
		},
	}
}

// classify returns the declared codes of an error.
func (x *trialRun) classify(err error) string {
	var codes []string

	for e, _ := x.kind.Errors.Encode(err); e != nil; e = e.Next {
		codes = append(codes, string(e.Code))
	}

	slices.Sort(codes)

	return cmp.Or(strings.Join(codes, ","), answers.Undeclared)
}

func (x *trialRun) addEffects(o *answers.Outcome, t *Turn) {
	for _, sent := range t.extras.sent {
		if _, k, err := x.h.Names.Find(sent.To); err == nil {
			o.Sends = append(o.Sends, answers.Effect{Target: sent.To, Handler: sent.Request.Body.Name, Message: x.message(k, sent.Request.Body)})
		}
	}

	// Only messages to the same receiver have an order.
	slices.SortStableFunc(o.Sends, func(a, b answers.Effect) int { return cmp.Compare(a.Target, b.Target) })

	o.Ended = t.ended
	if o.Ended {
		return
	}

	o.State = x.value(x.kind.State, t.p.EncodeState)

	for id, set := range t.extras.set {
		e := answers.Effect{Target: id}
		if set != nil {
			e.Handler, e.After, e.Period, e.Message = set.body.Name, int64(set.after), int64(set.period), x.message(x.kind, set.body)
		}

		o.Timers = append(o.Timers, e)
	}

	slices.SortFunc(o.Timers, func(a, b answers.Effect) int {
		return cmp.Or(cmp.Compare(a.Handler, b.Handler), cmp.Compare(a.Target, b.Target))
	})
}

func (x *trialRun) message(k *Kind, b handoff.Body) answers.Value {
	s := k.Handlers[b.Name].Message

	return x.value(s, func(v schema.Version) ([]byte, error) {
		err := s.Downgrade(&b, v)

		return b.Bytes, err
	})
}

// value encodes something in the audience's version. Its schema is nil if it has no content.
func (x *trialRun) value(s *codec.Schema, encode func(schema.Version) ([]byte, error)) answers.Value {
	if s == nil {
		return answers.Value{}
	}

	v := answers.Value{Schema: s.Schema, Version: x.to.Version(s)}

	b, err := encode(v.Version)
	if err != nil {
		v.Failure = codec.Clip(err.Error())
	} else {
		v.Bytes = b
	}

	return v
}

// RefuseTrial returns an error if the caller is a handler in a trial.
func (h *Host) RefuseTrial(ctx context.Context) error {
	if s, _ := ctx.Value(scopeKey{}).(*callScope); h.fromTrial(s) {
		return errTrialCall
	}

	return nil
}

// fromTrial reports whether a call comes from a trial, and marks that trial. It goes by the call's
// scope, which may be nil, or else by the goroutine: a handler need not use its turn's context.
func (h *Host) fromTrial(s *callScope) bool {
	switch {
	case s != nil && s.trial:
		s.called.Store(true)
	case h.trials.running.Load() > 0 && onTrialStack():
		h.trials.calls.Add(1)
	default:
		return false
	}

	return true
}

// onTrialStack reports whether the calling goroutine began in [trialRun.isolated].
func onTrialStack() bool {
	const outermost = 4 // frames: goexit, the go statement's wrapper, and the function

	pcs := make([]uintptr, 64)

	n := runtime.Callers(0, pcs)
	for n == len(pcs) {
		pcs = make([]uintptr, 4*n)
		n = runtime.Callers(0, pcs)
	}

	entry := reflect.ValueOf((*trialRun).isolated).Pointer()

	return slices.ContainsFunc(pcs[max(n-outermost, 0):n], func(pc uintptr) bool { return runtime.FuncForPC(pc-1).Entry() == entry })
}
