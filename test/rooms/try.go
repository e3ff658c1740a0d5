package rooms

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
)

const (
	oldVersion = "1.0.0"
	newVersion = "1.0.1"
	// This many writes to the busiest room give the old release a history.
	warmUp = 100
)

// A Platform runs the service. It judges nodes only by their readiness, and restarts those that crash. Its methods are called
// on the goroutine of [Try].
type Platform interface {
	// Deploy begins to replace the running release, if any.
	Deploy(r Release)
	// Poll returns the HTTP addresses of the ready nodes, and whether only the deployed release runs, all of it ready.
	Poll() (backends []string, settled bool)
	Rollouts(ctx context.Context) ([]admin.Rollout, error)
	Losses(ctx context.Context) ([]admin.Loss, error)
}

type trial struct {
	Platform

	clients *clients
	settled bool
}

// Try deploys a sound release and then one with a fault. It returns an error unless the second is rolled back for that
// fault or, with [None], replaces the first. Every client must end on the release that remains, with all its writes.
func Try(ctx context.Context, p Platform, fault Fault) (summary string, err error) {
	return try(ctx, p, Release{Version: newVersion, Fault: fault})
}

// TryWithFeature is [Try] for a second release that also adds a feature.
func TryWithFeature(ctx context.Context, p Platform, fault Fault) (summary string, err error) {
	return try(ctx, p, Release{Version: newVersion, Fault: fault, Feature: true})
}

func try(ctx context.Context, p Platform, second Release) (summary string, err error) {
	t := &trial{Platform: p, clients: newClients()}
	defer t.clients.http.CloseIdleConnections()

	stop, err := t.begin(ctx)
	if err != nil {
		return "", err
	}
	defer stop()

	outcome, err := t.replace(ctx, second)

	stop()

	if err != nil {
		return outcome, err
	}

	if second.Feature && second.Fault == None && t.clients.shouts.Load() == 0 {
		return outcome, errors.New("no client has used the feature")
	}

	return t.audit(ctx, outcome)
}

// begin deploys the first release, and starts the clients.
func (t *trial) begin(ctx context.Context) (stop func(), err error) {
	t.Deploy(Release{Version: oldVersion, Fault: None})

	if err := t.until(ctx, "the first release runs", t.hasSettled); err != nil {
		return nil, err
	}

	stop = t.clients.start(ctx)

	if err := t.until(ctx, "the clients are active", t.isWarm); err != nil {
		stop()

		return nil, err
	}

	return stop, nil
}

// audit requires all acknowledged writes, and summarizes the trial. The clients must have stopped.
func (t *trial) audit(ctx context.Context, outcome string) (summary string, err error) {
	writes := 0
	err = t.until(ctx, "every write is in place", func() (err error) {
		writes, err = t.clients.audit(ctx)

		return err
	})

	losses, unknown := t.Losses(ctx)
	if len(losses) > 0 {
		err = errors.Join(err, fmt.Errorf("the cluster reports the losses %+v", losses))
	}

	summary = fmt.Sprintf("%d writes kept, %d requests failed, %d reached no node; %s",
		writes, len(t.clients.failures), t.clients.misrouted, outcome)
	if len(t.clients.failures) > 0 {
		summary += fmt.Sprint("; first failure: ", t.clients.failures[0])
	}

	return summary, errors.Join(err, unknown)
}

// replace deploys the second release, and waits until the clients have followed the verdict.
func (t *trial) replace(ctx context.Context, second Release) (outcome string, err error) {
	began, fault := time.Now(), second.Fault

	t.Deploy(second)

	var (
		ro     admin.Rollout
		failed error // the requests that failed before the end of the rollout
	)

	err = t.until(ctx, "the rollout has ended", func() error {
		all, err := t.Rollouts(ctx)
		if len(all) > 0 && isTo(&all[0], second.Version) {
			ro = all[0]
		}

		if err != nil || ro.Phase.Ended() {
			return err
		}

		t.clients.locked(func() { failed = errors.Join(t.clients.failures...) })

		return fmt.Errorf("it is %q: %s", ro.Phase, ro.Message)
	})
	if err != nil {
		return "", err
	}

	outcome = fmt.Sprintf("%s after %v at %d%%: %s", ro.Phase, time.Since(began).Round(time.Second), ro.Stages[ro.Stage-1], ro.Message)

	if ro.Order != nil {
		outcome += fmt.Sprintf(" (%s first, %d%% of clients)", ro.Order.First, ro.ClientStages[ro.Stage-1])
	}

	switch {
	case second.Feature && fault == None && ro.Order == nil:
		return outcome, errors.New("the rollout of a feature has no order")
	case fault == None && ro.Phase == admin.Completed:
		return outcome, errors.Join(failed, t.until(ctx, "the new release has all clients", func() error {
			return errors.Join(t.hasSettled(), t.clients.connectedTo(newVersion))
		}))
	case fault == None, ro.Phase != admin.RolledBack, !regexp.MustCompile(evidence[fault]).MatchString(ro.Message):
		return outcome, fmt.Errorf("wrong verdict for the fault %q; the gates say %+v", fault, ro.Opinions)
	}

	return outcome, t.until(ctx, "the old release has all clients", func() error { return t.clients.connectedTo(oldVersion) })
}

// isTo reports whether a rollout goes to a version, with any revision of its configuration.
func isTo(ro *admin.Rollout, version string) bool { return strings.HasPrefix(ro.To, version) }

// until waits for a condition, while the load balancer follows the platform.
func (t *trial) until(ctx context.Context, condition string, check func() error) error {
	return fleet.Poller{Timeout: 5 * time.Minute, Interval: 500 * time.Millisecond}.Until(ctx, condition, func(context.Context) error {
		backends, settled := t.Poll()
		t.settled = settled

		if len(backends) > 0 {
			t.clients.backends.Store(&backends)
		}

		return check()
	})
}

func (t *trial) hasSettled() error {
	if !t.settled {
		return errors.New("the platform is still updating")
	}

	return nil
}

func (t *trial) isWarm() error {
	writes := 0

	t.clients.locked(func() { writes = len(t.clients.acknowledged[0]) })

	if writes < warmUp {
		return fmt.Errorf("the busiest room has %d lines", writes)
	}

	return t.clients.connectedTo(oldVersion)
}
