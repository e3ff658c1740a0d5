package hooks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/text/scrub"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

const (
	// MaxAttempts limits the attempts of one hook, counted over all nodes.
	MaxAttempts = 5

	firstBackoff = time.Second // doubles with each attempt
)

// Service runs this node's hooks and schedules those of the rollouts that it starts.
type Service struct {
	Name      segue.NodeName
	Cluster   *cluster.Cluster
	Lifecycle *lifecycle.State
	Peers     *peer.Client
	Log       *slog.Logger
	Actions   map[admin.Hook]Action // only those that are configured
	Timeout   time.Duration         // for all attempts of one hook on this node
	TokenFile string
}

// Run claims and runs due hooks until ctx is done.
func (s *Service) Run(ctx context.Context) {
	if s.Lifecycle.Wait(ctx) != nil {
		return
	}

	for offer := s.offer(); ctx.Err() == nil; {
		var (
			r    record
			call admin.HookCall
		)

		err := s.Cluster.Until(ctx, func(t *ownership.Table) (found bool) {
			r, found = next(t, s.Cluster.ID(), offer)
			if found {
				call = r.call(t)
			}

			return found
		})
		if err != nil {
			return
		}

		if err := s.execute(ctx, &r, call); err != nil {
			s.Log.DebugContext(ctx, "failed to update the record of a hook", "hook", r.hook, "err", err)
			clock.Pause(ctx, firstBackoff)
		}
	}
}

// execute runs a hook to its outcome and stores that. An error means that the record could not
// be written, usually because another node claimed it first.
func (s *Service) execute(ctx context.Context, r *record, call admin.HookCall) error {
	failure, err := s.attempts(ctx, r, call)
	if err != nil {
		return err
	}

	r.State = admin.HookSucceeded
	r.Error = ""
	r.Ended = time.Now().UnixMilli()
	if failure != "" {
		r.State, r.Error = admin.HookFailed, failure
	}

	if err := s.write(ctx, r); err != nil {
		return err
	}

	if failure != "" {
		s.Log.ErrorContext(ctx, "rollout hook failed", "hook", r.hook, "rollout", r.revision, "target", r.Target, "err", failure)
	} else {
		s.Log.InfoContext(ctx, "rollout hook succeeded", "hook", r.hook, "rollout", r.revision, "target", r.Target)
	}

	return nil
}

// attempts repeats a hook until it succeeds or has no attempts or time left, and returns why it failed. Each
// attempt is recorded before it runs, so that even a hook that crashes its node stops after [MaxAttempts].
func (s *Service) attempts(ctx context.Context, r *record, call admin.HookCall) (failure string, err error) {
	action, configured := s.Actions[r.hook]

	switch {
	case !configured:
		return fmt.Sprintf("node %s has no such hook; configure all nodes of a release alike", s.Name), nil
	case r.Attempts >= MaxAttempts:
		return fmt.Sprintf("node %s stopped during the last attempt", r.Node), nil
	}

	limited, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()

	backoff := clock.Backoff{Min: firstBackoff, Max: firstBackoff << MaxAttempts}

	for {
		r.Attempts++
		r.State = admin.HookRunning
		r.Node = s.Name.String()
		r.Inc = uint64(s.Cluster.Inc())
		r.Error = failure
		r.Started, call.Attempt = cmp.Or(r.Started, time.Now().UnixMilli()), r.Attempts

		if err := s.write(ctx, r); err != nil {
			return "", err
		}

		s.Log.InfoContext(ctx, "running rollout hook", "hook", r.hook, "rollout", r.revision, "target", r.Target, "attempt", r.Attempts)

		result := action.run(limited, call, s.TokenFile)
		if result == nil {
			return "", nil
		}

		failure = cmp.Or(result.Error(), "failed")
		if limited.Err() != nil {
			failure = fmt.Sprintf("not finished within the hook-timeout of %v: %s", s.Timeout, failure)
		}

		failure = codec.Clip(scrub.Text(failure))

		busy, _ := errors.AsType[busyError](result)
		delay := max(backoff.Next(), busy.retryAfter)

		if errors.As(result, new(permanentError)) || r.Attempts >= MaxAttempts || !clock.Pause(limited, delay) {
			return failure, context.Cause(ctx) // a stopping node leaves the hook to another one
		}
	}
}

// write replaces the stored record by r, unless it has changed since r was read.
func (s *Service) write(ctx context.Context, r *record) (err error) {
	r.stored, err = r.stored.Update(ctx, s.Cluster, r.HookRun)

	return err
}
