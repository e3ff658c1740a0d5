// Package apitest provides a fake cluster for testing clients of the admin API: an in-memory
// [httpapi.AdminBackend] that changes only on request.
//
// The fake is deterministic, but a real cluster may answer differently.
package apitest

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi"
)

// A Backend is a fake cluster. It is safe for concurrent use.
type Backend struct {
	mu     sync.Mutex // guards the fields below
	c      Cluster
	frames []func(*Cluster)
	errs   []error
	calls  []string
}

// A Cluster is the state of a [Backend].
type Cluster struct {
	Position httpapi.Position
	Status   admin.Status
	Members  []admin.Member
	Owners   []admin.Owner
	Rollouts []admin.Rollout // the newest first
	Losses   []admin.Loss
	Plan     admin.Plan
	// Rehearsal lists the progress reports of a rehearsal; the last is its result.
	Rehearsal []admin.Rehearsal

	Processes   []string // addresses
	Silent      error    // error with which a listing of Processes ends, or nil
	DeadLetters []admin.DeadLetter
	Waiting     []admin.WaitingMessages
	Trouble     admin.Trouble
	Top         admin.Top
	Quarantined []admin.Process
	Cookies     admin.Cookies
	Events      []admin.Event // in ascending index order
	First       uint64        // Events is complete from this index
}

// New returns a backend that answers from c.
func New(c Cluster) *Backend { return &Backend{c: c} }

// Edit changes the cluster.
func (b *Backend) Edit(f func(c *Cluster)) {
	b.mu.Lock()
	defer b.mu.Unlock()

	f(&b.c)
}

// Play queues edits of the cluster, called frames. One is applied before each later read of rollouts or members.
func (b *Backend) Play(frames ...func(c *Cluster)) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.frames = append(b.frames, frames...)
}

// Fail queues one error for each of the next change requests. A nil error lets its request succeed.
func (b *Backend) Fail(errs ...error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.errs = append(b.errs, errs...)
}

// Calls describes the change requests so far, in order.
func (b *Backend) Calls() []string {
	b.mu.Lock()
	defer b.mu.Unlock()

	return slices.Clone(b.calls)
}

// Position implements [httpapi.Reader].
func (b *Backend) Position() httpapi.Position {
	b.mu.Lock()
	defer b.mu.Unlock()

	return b.c.Position
}

// Status implements [httpapi.Reader].
func (b *Backend) Status() admin.Status {
	b.mu.Lock()
	defer b.mu.Unlock()

	s := b.c.Status
	if len(b.c.Rollouts) > 0 {
		summary := b.c.Rollouts[0].RolloutSummary
		s.Rollout = &summary
	}

	return s
}

// Members implements [httpapi.Surveyor].
func (b *Backend) Members(context.Context) []admin.Member {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.step()

	return slices.Clone(b.c.Members)
}

// Owners implements [httpapi.Reader].
func (b *Backend) Owners() []admin.Owner {
	b.mu.Lock()
	defer b.mu.Unlock()

	return slices.Clone(b.c.Owners)
}

// Rollouts implements [httpapi.Reader].
func (b *Backend) Rollouts() []admin.Rollout {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.step()

	return slices.Clone(b.c.Rollouts)
}

// Losses implements [httpapi.Reader].
func (b *Backend) Losses() []admin.Loss {
	b.mu.Lock()
	defer b.mu.Unlock()

	return slices.Clone(b.c.Losses)
}

// Quarantined implements [httpapi.Quarantine].
func (b *Backend) Quarantined() []admin.Process {
	b.mu.Lock()
	defer b.mu.Unlock()

	return slices.Clone(b.c.Quarantined)
}

// Place implements [httpapi.Quarantine].
func (b *Backend) Place(addr segue.Address) (admin.Place, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if len(b.c.Owners) == 0 {
		return admin.Place{}, false
	}

	p := admin.Place{Process: addr.String(), Owner: b.c.Owners[segue.ShardOf(addr, uint32(len(b.c.Owners)))]}

	for _, q := range b.c.Quarantined {
		if q.Process == p.Process {
			p.Owner = admin.Owner{Shard: q.Shard, Owner: q.Node, Release: q.Release, State: admin.ShardOwned}
			p.Quarantine = &q
		}
	}

	return p, true
}

// PauseRollout implements [httpapi.Operator].
func (b *Backend) PauseRollout(ctx context.Context, revision segue.Revision, r admin.PauseRequest) (admin.Rollout, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if err := b.call(ctx, "pause %d %q by %s", revision, r.Reason, r.Actor); err != nil {
		return admin.Rollout{}, err
	}

	for i := range b.c.Rollouts {
		if ro := &b.c.Rollouts[i]; ro.Revision == revision && !ro.Phase.Ended() {
			ro.Phase, ro.Message = admin.Paused, "paused by "+r.Actor

			return *ro, nil
		}
	}

	return admin.Rollout{}, fmt.Errorf("rollout %d has ended: %w", revision, segue.ErrRefused)
}

// ResumeRollout implements [httpapi.Operator].
func (b *Backend) ResumeRollout(ctx context.Context, revision segue.Revision, r admin.ResumeRequest) (admin.Rollout, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	did := "resume"
	if r.Full {
		did = "promote"
	}

	if err := b.call(ctx, did+" %d %q by %s", revision, r.Reason, r.Actor); err != nil {
		return admin.Rollout{}, err
	}

	for i := range b.c.Rollouts {
		if ro := &b.c.Rollouts[i]; ro.Revision == revision && !ro.Phase.Ended() {
			ro.Phase, ro.Message = admin.Progressing, ""
			if r.Full {
				ro.Stage = len(ro.Stages)
			}

			return *ro, nil
		}
	}

	return admin.Rollout{}, fmt.Errorf("rollout %d is not paused: %w", revision, segue.ErrRefused)
}

// RetryProcess implements [httpapi.Quarantine].
func (b *Backend) RetryProcess(ctx context.Context, addr segue.Address) (admin.Process, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if err := b.call(ctx, "retry %s", addr); err != nil {
		return admin.Process{}, err
	}

	for i := range b.c.Quarantined {
		if p := &b.c.Quarantined[i]; p.Process == addr.String() {
			p.State = admin.ProcessReturning

			return *p, nil
		}
	}

	return admin.Process{}, fmt.Errorf("%s is not quarantined: %w", addr, segue.ErrNotFound)
}

// AcceptLosses implements [httpapi.Quarantine].
func (b *Backend) AcceptLosses(ctx context.Context, r admin.AcceptRequest) (admin.Accepted, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if err := b.call(ctx, "accept losses of %v, all %v, up to %d, %q by %s", r.Shards, r.All, r.Seen, r.Reason, r.Actor); err != nil {
		return admin.Accepted{}, err
	}

	var done admin.Accepted

	for i := range b.c.Losses {
		if l := &b.c.Losses[i]; l.Index <= r.Seen && (r.All || slices.Contains(r.Shards, l.Shard)) {
			l.Accepted = l.Index + 1
			done.Shards = append(done.Shards, l.Shard)
		}
	}

	return done, nil
}

// ResetProcess implements [httpapi.Quarantine].
func (b *Backend) ResetProcess(ctx context.Context, addr segue.Address) (admin.Process, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	return admin.Process{Process: addr.String(), State: admin.ProcessServed, Node: Name(1)}, b.call(ctx, "reset %s", addr)
}

// Events implements [httpapi.Reader].
func (b *Backend) Events(index uint64, resume bool) httpapi.EventReader {
	return &reader{b: b, index: index, resume: resume}
}

// reader reads the events of a Backend. It does not wait: a stream ends with the
// last one.
type reader struct {
	b      *Backend
	index  uint64
	resume bool
}

// Next implements [httpapi.EventReader].
func (r *reader) Next(context.Context) ([]admin.Event, bool) {
	r.b.mu.Lock()
	defer r.b.mu.Unlock()

	var events []admin.Event
	if r.resume && r.index < r.b.c.First {
		events = append(events, admin.Event{Index: r.b.c.First, Type: admin.EventGap, Text: "gone"})
	}

	for _, e := range r.b.c.Events {
		if e.Index > r.index || e.Hint && !r.resume {
			events = append(events, e)
		}
	}

	r.index, r.resume = r.b.c.Position.Index, true

	return events, len(events) > 0
}

// StartRollout implements [httpapi.Operator].
func (b *Backend) StartRollout(ctx context.Context, r admin.StartRequest) (admin.Rollout, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	budget := ""
	if r.MaxQuarantined != nil {
		budget = fmt.Sprintf(", %d may stay, then %s", *r.MaxQuarantined, r.OverBudget)
	}

	if r.AcceptPauseMS > 0 {
		budget += fmt.Sprintf(", pauses of %d ms", r.AcceptPauseMS)
	}

	if r.NoPacing {
		budget += ", no pacing"
	}

	if r.StageMS != 0 {
		budget += fmt.Sprintf(", %d ms after each stage", r.StageMS)
	}

	if len(r.Gates) > 0 {
		budget += fmt.Sprintf(", gates %q", r.Gates)
	}

	if len(r.Canary) > 0 {
		budget += fmt.Sprintf(", canary %q", r.Canary)
	}

	if r.Supersede {
		budget += ", supersedes"
	}

	if err := b.call(ctx, "start %s %v %q by %s%s", r.To, r.Stages, r.Reason, r.Actor, budget); err != nil {
		return admin.Rollout{}, err
	}

	if len(r.Stages) == 0 {
		r.Stages = []int{5, 50, 100}
	}

	if newest := b.c.Rollouts; r.Supersede && len(newest) > 0 && !newest[0].Phase.Ended() {
		newest[0].Phase, newest[0].Aborted = admin.RolledBack, true
	}

	return b.begin(admin.Rollout{
		RolloutSummary: admin.RolloutSummary{From: b.from(r.To), To: r.To, Stages: r.Stages, BakeMS: r.BakeMS, StageMS: r.StageMS, Gates: r.Gates},
		Actor:          r.Actor, Reason: r.Reason, RequestID: r.RequestID,
		MaxQuarantined: r.MaxQuarantined, OverBudget: r.OverBudget, Canary: r.Canary,
	})
}

// UndoRollout implements [httpapi.Operator].
func (b *Backend) UndoRollout(ctx context.Context, r admin.UndoRequest) (admin.Rollout, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if err := b.call(ctx, "undo %q by %s", r.Reason, r.Actor); err != nil {
		return admin.Rollout{}, err
	}

	for _, ro := range b.c.Rollouts {
		if ro.Phase == admin.Completed {
			return b.begin(admin.Rollout{
				RolloutSummary: admin.RolloutSummary{From: ro.To, To: ro.From, Stages: []int{100}},
				Undoes:         ro.Revision, Actor: r.Actor, Reason: r.Reason, RequestID: r.RequestID,
			})
		}
	}

	return admin.Rollout{}, fmt.Errorf("no rollout was completed, there is nothing to undo: %w", segue.ErrRefused)
}

// AbortRollout implements [httpapi.Operator].
func (b *Backend) AbortRollout(
	ctx context.Context, revision segue.Revision, r admin.AbortRequest,
) (admin.Rollout, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if err := b.call(ctx, "abort %d %q by %s", revision, r.Reason, r.Actor); err != nil {
		return admin.Rollout{}, err
	}

	for i := range b.c.Rollouts {
		ro := &b.c.Rollouts[i]

		switch {
		case ro.Revision != revision:
			continue
		case ro.Phase.Ended():
			return admin.Rollout{}, fmt.Errorf("rollout %d is %s: %w", revision, ro.Phase, segue.ErrRefused)
		}

		ro.Phase, ro.Aborted, ro.Message = admin.Aborting, true, "aborted by "+r.Actor

		return *ro, nil
	}

	return admin.Rollout{}, fmt.Errorf("there is no rollout %d: %w", revision, segue.ErrNotFound)
}

// Plan implements [httpapi.Rehearser].
func (b *Backend) Plan(ctx context.Context, r admin.PlanRequest) (admin.Plan, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	return b.c.Plan, b.call(ctx, "plan %s %v", r.To, r.Stages)
}

// Rehearse implements [httpapi.Rehearser].
func (b *Backend) Rehearse(
	ctx context.Context, r admin.RehearsalRequest, progress func(admin.Rehearsal),
) (admin.Rehearsal, error) {
	b.mu.Lock()
	stands := slices.Clone(b.c.Rehearsal)
	err := b.call(ctx, "rehearse %s", r.To)
	b.mu.Unlock()

	if err != nil {
		return admin.Rehearsal{}, err
	}

	last := len(stands) - 1
	for _, re := range stands[:last] {
		progress(re)
	}

	return stands[last], nil
}

// FinalizeRollout implements [httpapi.Operator].
func (b *Backend) FinalizeRollout(ctx context.Context, revision segue.Revision) (admin.Rollout, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if err := b.call(ctx, "finalize %d", revision); err != nil {
		return admin.Rollout{}, err
	}

	for i := range b.c.Rollouts {
		switch ro := &b.c.Rollouts[i]; {
		case ro.Revision != revision:
		case ro.Phase != admin.Baking:
			return admin.Rollout{}, fmt.Errorf("rollout %d is %s, not baking: %w", revision, ro.Phase, segue.ErrRefused)
		default:
			ro.Phase = admin.Finalizing

			return *ro, nil
		}
	}

	return admin.Rollout{}, fmt.Errorf("there is no rollout %d: %w", revision, segue.ErrNotFound)
}

// Drain implements [httpapi.Operator].
func (b *Backend) Drain(ctx context.Context, node segue.NodeID) (admin.Member, error) {
	return b.member(ctx, "drain", node, func(m *admin.Member) { m.Draining = true })
}

// Undrain implements [httpapi.Operator].
func (b *Backend) Undrain(ctx context.Context, node segue.NodeID) (admin.Member, error) {
	return b.member(ctx, "undrain", node, func(m *admin.Member) { m.Draining = false })
}

// Cookies implements [httpapi.Surveyor].
func (b *Backend) Cookies(context.Context) admin.Cookies {
	b.mu.Lock()
	defer b.mu.Unlock()

	return b.c.Cookies
}

// RotateCookie implements [httpapi.Surveyor]. A frame of [Backend.Play] says which
// step it makes.
func (b *Backend) RotateCookie(ctx context.Context, without []segue.NodeID) (admin.Cookies, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if err := b.call(ctx, "rotate cookie without %d nodes", len(without)); err != nil {
		return admin.Cookies{}, err
	}

	b.step()

	return b.c.Cookies, nil
}

// step applies the next frame from [Backend.Play]. The caller holds b.mu.
func (b *Backend) step() {
	if len(b.frames) > 0 {
		b.frames[0](&b.c)
		b.frames = b.frames[1:]
	}
}

// call records a change request, which must have a deadline, and returns its queued error. The caller holds b.mu.
func (b *Backend) call(ctx context.Context, format string, args ...any) error {
	if _, ok := ctx.Deadline(); !ok {
		return fmt.Errorf("the context has no deadline: %w", segue.ErrInternal)
	}

	return b.record(format, args...)
}

// record is like call, but requires no deadline.
func (b *Backend) record(format string, args ...any) error {
	b.calls = append(b.calls, fmt.Sprintf(format, args...))

	if len(b.errs) == 0 {
		return nil
	}

	err := b.errs[0]
	b.errs = b.errs[1:]

	return err
}

// begin adds ro as the newest rollout. The caller holds b.mu.
func (b *Backend) begin(ro admin.Rollout) (admin.Rollout, error) {
	ro.Revision = 1

	for _, other := range b.c.Rollouts {
		if other.RequestID == ro.RequestID {
			return other, nil
		}
	}

	if len(b.c.Rollouts) > 0 {
		newest := b.c.Rollouts[0]
		if !newest.Phase.Ended() {
			return admin.Rollout{}, fmt.Errorf("rollout %d to %s is %s; abort it first: %w",
				newest.Revision, newest.To, newest.Phase, segue.ErrRefused)
		}

		ro.Revision = newest.Revision + 1
		ro.Started = newest.Updated
	}

	ro.Phase, ro.Stage, ro.Updated = admin.Progressing, 1, ro.Started
	ro.Share.Total = len(b.c.Owners)
	b.c.Rollouts = slices.Insert(b.c.Rollouts, 0, ro)

	return ro, nil
}

// from returns a release other than the target. The caller holds b.mu.
func (b *Backend) from(to string) string {
	for _, r := range b.c.Status.Releases {
		if r.Release != to {
			return r.Release
		}
	}

	return ""
}
