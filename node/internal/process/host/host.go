package host

import (
	"cmp"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/base/syncmap"
	"github.com/segue-cluster/segue/internal/base/throttle"
	"github.com/segue-cluster/segue/internal/shard/byaddress"
	"github.com/segue-cluster/segue/internal/shard/view"
	"github.com/segue-cluster/segue/node/internal/core/bulk"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/incident"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/parking"
	"github.com/segue-cluster/segue/node/internal/core/pending"
)

// Host runs the processes of this node. It is the [handoff.Host] of its driver.
type Host struct {
	Hooks

	kinds    map[string]*kind.Kind
	names    kind.Names
	registry *schema.Registry
	images   *image.Codec
	pending  *pending.Table
	offers   *bulk.Offers
	parked   *parking.Registry

	Incidents incident.Log
	now       clock.Clock
	log       *slog.Logger
	timers    *timers
	limits    map[string]*handoff.Limits
	slots     map[string]*activationSlots // by kind, for kinds with an activation hook
	driver    *handoff.Driver             // set before the first call
	self      handoff.Peer

	wantsMirrors bool // a kind asks for a mirror
	mirrorEmpty  bool // see [Config]

	// By shard, each guarded by the lock of the shard in the driver.
	procs    []byaddress.Map[*process]
	mirrored []int // number of processes whose kind asks for a mirror

	// By shard, an upper bound of the tasks that workers have. Tasks are submitted under the lock
	// of the shard, so a holder of that lock that reads 0 may read every state.
	working []atomic.Int32

	orphaned []atomic.Int64 // by shard: when a process last came from a dead node, 0 for never

	tick atomic.Uint32 // a coarse clock; see [Host.Tick]

	residents []residentSet // by shard
	overdue   chan struct{} // closed when moves no longer wait for deactivation hooks

	DeadLetters DeadIndex
	resendable  resendIndex
	tallies     syncmap.Map // *process -> *tally; see [Host.undelivered]

	queued   atomic.Int64 // bytes in all inbound queues
	inbounds syncmap.Map  // *process -> *inbound, while its queue is in use

	builtins  []builtin // the built-in turns, including registered commands
	observers observers
	poisoned  poisonIndex

	inspections inspections
	withheld    kind.Withholdings
	trial       atomic.Pointer[Trial] // nil unless this release is on trial

	// Stopping is set once the node drains to exit. The host then gives up the states that cannot be encoded.
	Stopping atomic.Bool
	work     *workers
	arrivals throttle.Queue[*task] // bounds the goroutines of a takeover or restore
	excess   throttle.Queue[*task] // turns that exceed the limit of arrivals, and only postpone themselves
}

// Hooks connect a host to the components above it. They are set before the first effect.
type Hooks struct {
	Token        func(t view.Token) segue.Token      // adds the cluster's generation
	OutboxReady  func(from segue.Address)            // a process has messages to deliver
	RetryTimers  func(of segue.Address)              // a process has due timers that may have crashed a node
	TimerDropped func()                              // a timer was dropped
	TimerFailed  func()                              // a timer's handler returned an error; optional
	Failed       func(Failure)                       // a timer or sent message failed in its handler; optional
	Admit        func(kind string) error             // returns why no process may be created now; optional
	AdmitWrite   func(kind string, timer bool) error // returns why no handler may write now; optional

	// Concurrency is indexed by [kind.FuncID], and Deactivations limits those hooks. Both are optional.
	Concurrency   []Concurrency
	Deactivations *throttle.Slots

	// AdmitTurn returns why a turn must not run now, and may load the process; optional. A refused timer fires again.
	// Unless it is nil, done is called when the outcome of the turn is encoded.
	AdmitTurn func(x Process, need Need) (done func(), err error)
	// AdmitHandler returns why a handler should run elsewhere, given when its caller stops waiting, or 0; optional.
	AdmitHandler func(shard segue.ShardID, addr segue.Address, m *kind.Handler, req *handoff.Request, expires int64) error
	// Arrived gets each process whose state was decoded to check it on arrival, and may pack it.
	Arrived func(*image.Content)
	// Created gets the state of a new process after its first handler; optional.
	Created func(state any)

	Release            string                                 // this node's release
	SuspectActivation  func(of segue.Address, crashes uint32) // a hook that may have crashed a node awaits its retry
	ActivationDisabled func()                                 // an activation hook has crashed too many nodes
	CrashMarker        CrashMarker

	// Everywhere reports whether all nodes that can own shards define a message; optional.
	Everywhere func(kindName, message string) bool
	// InReplay reports whether the calling goroutine runs a handler on a copy, and so must not call; optional.
	InReplay func() bool
	// Span begins the span of a turn whose caller has one.
	Span func(caller string, t *Turn, message string) Span
	// WaitsFor returns the tags (see [Turn.reserve]) that the refusals of a sender's messages list: those of one receiver if it is
	// blocked, and otherwise those of all. Optional.
	WaitsFor func(from segue.Address, to string) []string
	// Durable holds the kinds that this node stores.
	Durable map[string]bool
}

// New returns a host without processes.
func New(cfg Config) *Host {
	h := &Host{
		kinds: cfg.Kinds.Kinds, names: cfg.Kinds.Names, registry: cfg.Registry, images: cfg.Images,
		pending: cfg.Pending, offers: cfg.Offers, parked: cfg.Parked, now: cfg.Clock, log: cfg.Log,
		limits: map[string]*handoff.Limits{}, slots: map[string]*activationSlots{}, overdue: make(chan struct{}),
		builtins: slices.Clone(builtins), Arrived: func(*image.Content) {},
		wantsMirrors: cfg.Kinds.WantsMirrors(), mirrorEmpty: cfg.MirrorEmpty,
	}
	h.work = newWorkers(h.do, h.resumeTask)
	h.timers = newTimers(h.now, func(shard segue.ShardID, addr segue.Address, id string) { h.driver.Fire(shard, addr, id) })

	for _, k := range h.kinds {
		l := k.Limits.WithDefaults()
		h.limits[k.Name] = &l

		if k.Activate != nil {
			h.slots[k.Name] = &activationSlots{limit: cmp.Or(k.MaxActivations, DefaultMaxActivations)}
		}
	}

	return h
}

// Attach connects the host to its driver, before the first effect.
func (h *Host) Attach(d *handoff.Driver, shards uint32) {
	h.driver, h.self = d, d.Self()
	h.size(shards)
}

// size allocates the per-shard tables.
func (h *Host) size(shards uint32) {
	h.residents = make([]residentSet, shards)
	h.procs, h.mirrored = make([]byaddress.Map[*process], shards), make([]int, shards)
	h.working, h.orphaned = make([]atomic.Int32, shards), make([]atomic.Int64, shards)

	for i := range h.procs {
		h.procs[i] = byaddress.Map[*process]{}
	}
}

// Do implements [handoff.Host].
func (h *Host) Do(list []handoff.Effect, v *view.View) {
	if first := list[0].Kind; first == handoff.EffectFreeze || first == handoff.EffectActivate {
		h.move(list, v)

		return
	}

	for i := range list {
		h.doOne(&list[i], v)
	}
}

func (h *Host) doOne(e *handoff.Effect, v *view.View) {
	switch e.Kind {
	case handoff.EffectReply, handoff.EffectRefuse, handoff.EffectRedirect:
		if e.Kind == handoff.EffectRefuse {
			h.observers.refused(e.Process, e.Refusal, e.Detail)
		}

		h.pending.Complete(e, v, h.Token)
	case handoff.EffectRun:
		p := h.proc(e)
		t := h.turnTask(p, e, v)
		t.throttled = p.onlyArrives(e)
		h.submit(t)
	case handoff.EffectPiece, handoff.EffectMerge:
		h.receive(h.proc(e), e, v)
	case handoff.EffectRestore:
		h.restore(e, v)
	case handoff.EffectDrop:
		h.forgetAll(e)
	case handoff.EffectFreeze, handoff.EffectActivate: // batched by Do
	case handoff.EffectSend, handoff.EffectAbort, handoff.EffectCommit, handoff.EffectFlipping, handoff.EffectLost,
		handoff.EffectEnded, handoff.EffectStill, handoff.EffectLater, handoff.EffectOutOfSync, handoff.EffectQuarantine,
		handoff.EffectPieces, handoff.EffectAnnounce, handoff.EffectPack, handoff.EffectCheck: // handled by the driver
	}
}

// turnTask returns the task of a turn. It records the turn, so that the process is scanned again and is not passivated as idle.
func (h *Host) turnTask(p *process, e *handoff.Effect, v *view.View) *task {
	p.uncheck()
	h.touch(p, e)
	h.observers.starting(p)

	t := h.work.task()
	t.to, t.token = h.peerOf(v), h.Token(v.Token())
	t.add(p, e)

	return t
}

// start gives a worker one effect that is not a turn.
func (h *Host) start(p *process, e *handoff.Effect, v *view.View) {
	t := h.work.task()
	t.to = h.peerOf(v)
	t.add(p, e)
	t.throttled = e.Kind == handoff.EffectRestore
	h.submit(t)
}

// submit gives a task to a worker. The lock of the shard is held.
func (h *Host) submit(t *task) {
	h.working[t.works[0].p.shard].Add(1)

	if !t.throttled || h.admitArrival(t) {
		h.work.do(t)
	}
}

// do runs a task, normally on a worker.
func (h *Host) do(t *task) {
	if t.block != nil {
		t.block()

		return
	}

	p, e := t.works[0].p, &t.works[0].effect

	if t.throttled {
		defer h.arrivals.Leave(h.work.do)
	}

	switch e.Kind { //nolint:exhaustive // no other effect is given to a worker
	case handoff.EffectRun:
		defer h.working[p.shard].Add(-1) // also if the handler calls runtime.Goexit
		defer h.observers.finished(p)

		if !h.takeProcessor(t) {
			return
		}

		if p.slot != t.slot { // a needless write would take the cache line from other processors
			p.slot = t.slot
		}

		if t.slot != nil {
			defer t.slot.Leave()
		}

		if !numbered(e) {
			p.readers.Add(1)
			defer p.readers.Add(-1)
		}

		h.turn(p, e, t.to, t.token)

		return
	case handoff.EffectFreeze:
		h.freezeAll(t)
	case handoff.EffectActivate:
		h.activateAll(t)
	case handoff.EffectPiece, handoff.EffectMerge:
		h.merge(p, p.in)
	case handoff.EffectRestore:
		h.driver.Fire(p.shard, p.Addr, arrivalTimer)
	}

	h.working[p.shard].Add(-1) // after a runtime.Goexit, resumeTask continues the task and gets here
}

// proc returns the process of an effect, and makes its entry if there is none.
func (h *Host) proc(e *handoff.Effect) *process {
	p, _ := h.procs[e.Shard].Get(e.Process)
	if p == nil {
		p = &process{Content: h.images.NewContent(e.Process), shard: e.Shard, kind: h.kinds[e.Process.Kind], used: h.tick.Load()}
		h.procs[e.Shard].Set(e.Process, p)
		h.mirrored[e.Shard] += p.mirrors()
	}

	p.uncheck()

	return p
}

// renew returns a new entry in place of any former one.
func (h *Host) renew(e *handoff.Effect) *process {
	h.drop(e)

	return h.proc(e)
}

// arrived returns the entry of a process that is to run here. If the effect has a record, a new entry replaces the
// old one and takes over the chunks that arrived ahead of the record.
func (h *Host) arrived(e *handoff.Effect) *process {
	before, _ := h.procs[e.Shard].Get(e.Process)
	if before == nil || e.Record.Bytes == nil {
		return h.proc(e)
	}

	p := h.renew(e)

	if before.Assembling() {
		p.in = cmp.Or(before.in, &inbound{})
		p.in.record = handoff.Sealed{}
		p.Attach(h.images.Assembler(&before.Content))
	}

	return p
}

// forgetAll removes the entries of the processes that an effect drops.
func (h *Host) forgetAll(e *handoff.Effect) {
	if e.Process != (segue.Address{}) {
		if p := h.drop(e); p != nil {
			h.abandon(p)
		}

		return
	}

	all, others := h.procs[e.Shard], byaddress.Map[*process]{}

	for _, name := range e.Names {
		addr, _ := segue.ParseAddress(name) // the protocol formatted the name from an address
		if p, ok := all.Get(addr); ok {
			others.Set(addr, p)
			all.Delete(addr)
		}
	}

	h.procs[e.Shard] = others

	for p := range byaddress.Values(all) {
		h.dropped(p, e.Shard)
		h.abandon(p)
	}
}

// drop removes the entry of a process and returns it, nil if there is none.
func (h *Host) drop(e *handoff.Effect) *process {
	p, _ := h.procs[e.Shard].Get(e.Process)
	if p != nil {
		h.procs[e.Shard].Delete(e.Process)
		h.dropped(p, e.Shard)
	}

	return p
}

// dropped cleans up after a process whose entry was removed.
func (h *Host) dropped(p *process, shard segue.ShardID) {
	h.mirrored[shard] -= p.mirrors()
	h.discard(p)
	h.evict(p)
}

// discard disarms the timers of a process that will not run here.
func (h *Host) discard(p *process) {
	p.mu.Lock()
	p.dropped = true
	h.tallies.Delete(p)
	h.DeadLetters.set(p, &p.indexed, nil)
	h.forgetParked(p)

	for _, t := range p.timers {
		h.timers.disarm(t)
	}

	if alarm := p.absent().alarm; alarm != nil {
		h.timers.disarm(alarm)
	}

	p.timers = nil
	p.mu.Unlock()

	h.resendable.remove(p)
}

// Sweep removes the entries of ended processes that the protocol has forgotten, and the errors of loaders.
func (h *Host) Sweep() {
	for i := range h.procs {
		h.driver.Inspect(segue.ShardID(i), func(r *handoff.Replica) {
			byaddress.DeleteFunc(h.procs[i], func(addr segue.Address, p *process) bool {
				if p.absent().err != nil {
					p.void.Store(nil)
				}

				gone := !r.Knows(addr)
				if gone {
					h.mirrored[i] -= p.mirrors()
					h.abandon(p)
					h.resendable.remove(p)
				}

				return gone
			})
		})
	}
}

// restore resumes a process from a record, or from the state that was frozen. Decoding is left to
// its first turn, which is started at once so that its timers run.
func (h *Host) restore(e *handoff.Effect, v *view.View) {
	if e.Loaded {
		h.wake(e)

		return
	}

	p := h.arrived(e)
	h.inherit(p, e)
	h.resumeIdle(p, e.Idle)

	if e.Record.Bytes != nil {
		p.in = cmp.Or(p.in, &inbound{})
		p.in.record = handoff.Sealed{Bytes: e.Record.Bytes, At: cmp.Or(e.Record.At, h.now())} // its timers count from At
	}

	if p.in != nil {
		h.resendable.setUnopened(p, true)
		h.start(p, e, v)

		return
	}

	h.suspect(p)
	h.notifyOutbox(p)
	h.armAll(p)

	if h.awaitsArrival(p) {
		h.start(p, e, v)
	}
}

// armAll arms every timer of a process.
func (h *Host) armAll(p *process) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for _, t := range slices.SortedFunc(maps.Values(p.timers), (*timer).compare) {
		h.timers.arm(t) // an overdue timer fires at once, so the order matters
	}
}

// peerOf returns the other end of the open session, or the mirror.
func (h *Host) peerOf(v *view.View) handoff.Peer {
	switch {
	case v.Session.ID == 0:
		return v.Mirror
	case v.Session.From == h.self:
		return v.Session.To
	}

	return v.Session.From
}

// Load implements [handoff.Host].
func (h *Host) Load() handoff.Load { return h.work.load() }

// Wait deactivates all processes and returns when the last task has ended.
func (h *Host) Wait() {
	h.RetireAll()
	h.work.wait()
}

var _ handoff.Host = (*Host)(nil)

// LimitsOf returns the limits of a kind, or the defaults if it is unknown.
func (h *Host) LimitsOf(kindName string) *handoff.Limits {
	if l := h.limits[kindName]; l != nil {
		return l
	}

	l := handoff.Limits{}.WithDefaults()

	return &l
}
