package replay

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/base/syncmap"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/process/host"
	"github.com/segue-cluster/segue/node/internal/release/answers"
)

const (
	replayTimeout = 5 * time.Second
	// MaxOutcomeBytes limits the reply, state, timers and messages of one replay together.
	MaxOutcomeBytes = 512 << 10

	callsOthers = "it calls another process"
)

// A Replay is a turn on a copy of a process, whose effects are returned instead of applied. It is part of the wire
// format.
type Replay struct {
	Message handoff.Body `msgpack:"m"`
	Now     int64        `msgpack:"n"` // the turn's time, in Unix nanoseconds
	Seed    uint64       `msgpack:"s"` // seeds the turn's random numbers

	Timer string `msgpack:"t,omitempty"` // the ID of the timer that fires
	Loads bool   `msgpack:"l,omitempty"` // a process without a record starts from the loader
}

// Scope returns the scope of the replay on a process, whose record is nil if the replay creates it.
func (t *Replay) Scope(addr segue.Address, record *handoff.Record, shared func(kindName, handler string) bool) *answers.Scope {
	s := &answers.Scope{Shared: shared, Kind: addr.Kind, Fired: t.Timer}
	if record != nil {
		s.Timers = record.Timers
	}

	return s
}

// Host is what replays need of a [host.Host].
type Host interface {
	RunOnCopy(c *host.Copy) host.CopyResult
}

// A Runner runs one replay at a time. The handlers of replays that have timed out may still be running as well.
type Runner struct {
	host    Host
	kinds   kind.Set
	images  *image.Codec
	samples []samples // by kind.FuncID

	turns        []turns // by kind.FuncID
	handlerBytes int     // limits the sampled turns of each handler
	budget       budget

	turn    chan struct{} // holds a token while a replay runs
	running atomic.Int32  // running replays, including those that timed out
	calls   atomic.Uint64 // calls from replays to other processes that [Runner.Intercept] has caught
	stuck   syncmap.Map   // the set of "kind.handler" names whose latest replay has not returned
}

// NewRunner returns a runner. The host must be given its [Runner.Observer] and [Runner.Intercept].
func NewRunner(h Host, kinds kind.Set, images *image.Codec) *Runner {
	return &Runner{
		host: h, kinds: kinds, images: images, samples: make([]samples, kinds.Funcs), turn: make(chan struct{}, 1),
		turns: make([]turns, kinds.Funcs), handlerBytes: bytesPerHandler(kinds),
	}
}

// Untriable returns why a handler of a kind must not run on a copy, "" if it may.
func Untriable(k *kind.Kind, m *kind.Handler) string {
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
func (r *Runner) Changes() (list []answers.Change) {
	for _, k := range r.kinds.Kinds {
		for _, c := range k.InitChanges {
			for _, name := range []string{InitName(k.Name), LoaderName(k.Name)} {
				list = append(list, answers.Change{Handler: name, Field: c.Field, Why: c.Why})
			}
		}

		for _, m := range k.Handlers {
			for _, c := range m.Changes {
				list = append(list, answers.Change(c))
			}
		}
	}

	return list
}

// Try runs a handler on a copy of the process in a record, and encodes the outcome for an audience.
// Without a record it creates the process. It fails only if ctx ends.
func (r *Runner) Try(
	ctx context.Context, addr segue.Address, record *handoff.Record, t *Replay, to image.Audience,
) (answers.Outcome, error) {
	k := r.kinds.Kinds[addr.Kind]
	if k == nil {
		return answers.Outcome{Skipped: "it has no such handler"}, nil
	}

	if why := Refusal(k, t); why != "" {
		return answers.Outcome{Skipped: why}, nil
	}

	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return answers.Outcome{}, context.Cause(ctx)
	}

	late := answers.Outcome{Error: answers.Timeout, Detail: "the handler did not return within " + replayTimeout.String()}
	name := k.Name + "." + t.Message.Name

	if _, stuck := r.stuck.LoadOrStore(name, struct{}{}); stuck {
		return late, nil
	}

	run := &replayRun{
		runner: r, name: name, kind: k, handler: k.Handlers[t.Message.Name], addr: addr, record: record, replay: *t, to: to,
		done: make(chan answers.Outcome, 1),
	}
	r.running.Add(1)

	go run.isolated(ctx)

	timeout := time.NewTimer(replayTimeout)
	defer timeout.Stop()

	select {
	case o := <-run.done:
		return o, nil
	case <-timeout.C:
		return late, nil
	}
}

// A replayRun is one call of [Runner.Try].
type replayRun struct {
	runner  *Runner
	kind    *kind.Kind
	name    string
	handler *kind.Handler // nil if the replay only creates the process
	addr    segue.Address
	record  *handoff.Record
	replay  Replay
	to      image.Audience
	done    chan answers.Outcome
}

// isolated is the goroutine of a replay. Application code may panic or end it.
//
//go:noinline
func (x *replayRun) isolated(ctx context.Context) {
	o := answers.Outcome{Error: answers.Panic, Detail: "runtime.Goexit was called"}

	defer func() {
		if r := recover(); r != nil {
			o.Detail = codec.Clip(fmt.Sprint(r))
		}

		x.runner.stuck.Delete(x.name)
		x.runner.running.Add(-1)
		x.done <- o
	}()

	image.GrowStack()

	calls := x.runner.calls.Load()

	o = x.run(ctx)
	if x.runner.calls.Load() != calls {
		o = answers.Outcome{Skipped: callsOthers}
	}

	if o.Size() > MaxOutcomeBytes {
		o = answers.Outcome{Skipped: fmt.Sprintf("its results exceed %d KiB", MaxOutcomeBytes>>10)}
	}
}

func (x *replayRun) run(ctx context.Context) answers.Outcome {
	if x.record == nil {
		switch content, o := x.start(ctx); {
		case content == nil:
			return o
		case x.handler == nil:
			return answers.Outcome{State: x.value(x.kind.State, content.EncodeState)}
		default:
			return x.handle(content, nil)
		}
	}

	content, err := x.runner.images.LoadCopy(x.addr, *x.record)
	if err != nil || content.State == nil || x.handler == nil {
		return answers.Outcome{Skipped: "it cannot read the state"}
	}

	if x.handler.Query {
		return x.handle(content, x.record.Timers)
	}

	before := x.record.State
	if x.to.Version(x.kind.State) != schema.Version(x.record.Schema) {
		before = x.value(x.kind.State, content.EncodeState).Bytes
	}

	o := x.handle(content, x.record.Timers)
	o.Inert = len(o.Timers)+len(o.Sends) == 0 && bytes.Equal(before, o.State.Bytes)

	return o
}

func (x *replayRun) handle(content *image.Content, timers []handoff.Timer) answers.Outcome {
	message, err := codec.DecodeBody(x.handler.Message, &x.replay.Message)
	if err != nil {
		return answers.Outcome{Error: string(segue.CodeOf(err)), Detail: codec.Clip(err.Error())}
	}

	res := x.runner.host.RunOnCopy(&host.Copy{
		Content: content, Timers: timers, Fired: x.replay.Timer, Handler: x.handler, Message: message,
		Now: time.Unix(0, x.replay.Now), Seed: x.replay.Seed,
	})

	var o answers.Outcome

	switch {
	case res.Called:
		return answers.Outcome{Skipped: callsOthers}
	case res.Panicked:
		return answers.Outcome{Error: answers.Panic, Detail: codec.Clip(res.Err.Error())}
	case res.Err != nil:
		o = x.failure(res.Err)
	default:
		o.Reply = x.value(x.handler.Reply, func(v schema.Version) ([]byte, error) { return x.handler.Reply.EncodeAs(nil, res.Reply, v) })
	}

	if !x.handler.Query {
		x.addEffects(&o, content, &res)
	}

	return o
}

// failure returns the outcome for an error: the codes of the kind's declared errors that it matches, and the first
// HTTP status among them.
func (x *replayRun) failure(err error) answers.Outcome {
	var (
		codes  []string
		status int
	)

	for e, _ := x.kind.Errors.Encode(err); e != nil; e = e.Next {
		codes = append(codes, string(e.Code))
		status = cmp.Or(status, e.Status)
	}

	slices.Sort(codes)

	return answers.Outcome{Error: cmp.Or(strings.Join(codes, ","), answers.Undeclared), Status: status, Detail: codec.Clip(err.Error())}
}

func (x *replayRun) addEffects(o *answers.Outcome, content *image.Content, res *host.CopyResult) {
	for _, sent := range res.Sent {
		if _, k, err := x.runner.kinds.Names.Find(sent.To); err == nil {
			o.Sends = append(o.Sends, answers.Effect{
				Target:  sent.To,
				Handler: sent.Request.Body.Name,
				Message: x.message(k, sent.Request.Body),
			})
		}
	}

	// Only messages to the same receiver have an order.
	slices.SortStableFunc(o.Sends, func(a, b answers.Effect) int { return cmp.Compare(a.Target, b.Target) })

	o.Ended = res.Ended
	if o.Ended {
		return
	}

	o.State = x.value(x.kind.State, content.EncodeState)

	for _, set := range res.Timers {
		e := answers.Effect{Target: set.ID}
		if set.Body != nil {
			e.Handler, e.Message = set.Body.Name, x.message(x.kind, *set.Body)
			e.After, e.Period = int64(set.After), int64(set.Period)
		}

		o.Timers = append(o.Timers, e)
	}

	o.SortTimers()
}

// message encodes the message of a timer or a send. Unlike a delivery, it may lose fields that an owner must understand,
// since the other release has nothing to compare them with.
func (x *replayRun) message(k *kind.Kind, b handoff.Body) answers.Value {
	s := k.Handlers[b.Name].Message

	return x.value(s, func(v schema.Version) ([]byte, error) {
		if from := schema.Version(b.Version); from > v {
			return s.Migrate(nil, b.Bytes, from, v)
		}

		return b.Bytes, nil
	})
}

// value encodes a state, message or reply in the audience's version. The schema s is nil for one without content.
func (x *replayRun) value(s *codec.Schema, encode func(schema.Version) ([]byte, error)) answers.Value {
	if s == nil {
		return answers.Value{}
	}

	v := answers.Value{Schema: s.Schema, Version: x.to.Version(s)}
	v.Dropped = schema.Dropped(s.Schema, v.Version)

	b, err := encode(v.Version)
	if err != nil {
		v.Failure = codec.Clip(err.Error())
	} else {
		v.Bytes = b
	}

	return v
}

// Intercept is consulted before a call to a process. It reports whether the calling goroutine runs a replay, and if
// so marks the replay as one that calls another process. It does not recognize a goroutine that the handler has
// started, because that may be a pool's worker which also serves live turns.
func (r *Runner) Intercept() bool {
	if r.running.Load() == 0 || !onReplayStack() {
		return false
	}

	r.calls.Add(1)

	return true
}

// onReplayStack reports whether the calling goroutine began in [replayRun.isolated].
func onReplayStack() bool {
	const outermost = 4 // frames: goexit, the go statement's wrapper, and the function

	pcs := make([]uintptr, 64)

	n := runtime.Callers(0, pcs)
	for n == len(pcs) {
		pcs = make([]uintptr, 4*n)
		n = runtime.Callers(0, pcs)
	}

	entry := reflect.ValueOf((*replayRun).isolated).Pointer()

	return slices.ContainsFunc(pcs[max(n-outermost, 0):n], func(pc uintptr) bool { return runtime.FuncForPC(pc-1).Entry() == entry })
}
