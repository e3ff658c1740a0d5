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

// Owners implements [httpapi.Reader].
func (b *Backend) Owners() []admin.Owner {
	b.mu.Lock()
	defer b.mu.Unlock()

	return slices.Clone(b.c.Owners)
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
