package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/segue-cluster/segue/cmd/segue/internal/kube"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
)

const (
	defaultDeploymentWait = 15 * time.Minute // the chart's progressDeadlineSeconds
	deploymentInterval    = 5 * time.Second
	kubectlTimeout        = time.Minute // for all commands of one poll

	// If the first firstAttempts polls all fail, the wait ends, because the name is wrong or permissions are missing.
	firstAttempts = 3
)

// waitForDeployment waits for the condition deployment=[NAMESPACE/]NAME.
func (a *app) waitForDeployment(ctx context.Context, value string, interval time.Duration) error {
	namespace, name, qualified := strings.Cut(value, "/")
	if !qualified {
		namespace, name = "", value
	}

	if name == "" {
		return usagef("want deployment=NAME or deployment=NAMESPACE/NAME")
	}

	ctx, cancel := a.within(ctx, defaultDeploymentWait)
	defer cancel()

	w := kube.Watcher{Cluster: kube.Kubectl{Namespace: namespace}, Name: name, Readiness: readiness, Now: a.Now}
	found, failures := false, 0

	return a.await(ctx, interval, "no response from kubectl", func(ctx context.Context) (string, error) {
		once, cancel := context.WithTimeout(ctx, kubectlTimeout)
		defer cancel()

		r, err := w.Poll(once)
		if err == nil {
			found = true

			return r.Text, a.deployFailure(r)
		}

		failures++

		if !found && failures >= firstAttempts && ctx.Err() == nil {
			return "", err
		}

		return err.Error(), nil
	})
}

func (a *app) deployFailure(r kube.Report) error {
	const next = "deploy a release that starts, or go back with helm rollback"

	for line := range strings.Lines(r.Log) {
		a.Notef("| %s", render.Printable(strings.TrimRight(line, "\n")))
	}

	switch r.Outcome {
	case kube.Rejected:
		return &exitError{code: exitRolledBack, err: fmt.Errorf("the release was rejected: %s", r.Text)}
	case kube.CannotStart:
		return &exitError{code: exitFailed, err: errors.New(r.Text), next: next}
	case kube.Superseded:
		return &exitError{code: exitAborted, err: errors.New(r.Text)}
	case kube.Pending, kube.TakenOver:
	}

	return nil
}

func readiness(ctx context.Context, ops string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()

	text, err := probe(ctx, ops, "/readyz")
	if text != "" {
		return text, nil
	}

	return "", err
}
