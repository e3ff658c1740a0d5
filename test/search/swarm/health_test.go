//go:build scenarios

package swarm_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node"
)

// noticeWithin is how long the status may take to notice that a process is not served.
const noticeWithin = 15 * time.Second

// causes returns the reasons of a status, except for refused calls and clock skew. Neither causes an outage, so neither may
// count as the explanation of one.
func causes(s *admin.Status) []string {
	return slices.DeleteFunc(slices.Clone(s.Reasons), func(r string) bool {
		return strings.HasPrefix(r, "calls have been refused") || strings.HasPrefix(r, "the system clock is")
	})
}

// doubtHealth follows up a failed call, at any moment of a step: the node must serve the account
// again soon, or name a cause in its status.
func (w *world) doubtHealth(r *run, address string) {
	if _, busy := r.doubted.LoadOrStore(address, true); busy {
		return
	}

	w.clients.run(func(ctx context.Context) {
		defer r.doubted.Delete(address)

		for since := time.Now(); clock.Pause(ctx, time.Second) && r.claimsHealth(ctx); {
			waited := time.Since(since)

			err := r.serves(ctx, address)
			if err == nil {
				return
			}

			if waited > noticeWithin && r.claimsHealth(ctx) {
				w.violatef("false health", "%s has been healthy for %v, but does not serve %s: %v", r.name, waited, address, err)

				return
			}
		}
	})
}

func (r *run) claimsHealth(ctx context.Context) bool {
	if r.exited.Load() { // its successor would answer
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	s, err := r.Admin().Status(ctx)

	return err == nil && s.Health != admin.Forming && len(causes(&s)) == 0
}

func (r *run) serves(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	_, err := node.Call[statement](ctx, r.Node.Node, address, readAll{})
	if errors.Is(err, segue.ErrNotFound) {
		return nil
	}

	return err
}
