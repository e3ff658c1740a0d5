package kube

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/text/phrase"
	"github.com/segue-cluster/segue/internal/text/wiretext"
)

const (
	// The creation of a container may keep failing for this long, since a registry's error can be brief.
	patience = 30 * time.Second
	// A container that is down counts as crash-looping after this many exits.
	maxCrashes = 3
	logLines   = "20"
)

// Cluster is the interface of [Kubectl].
type Cluster interface {
	Output(ctx context.Context, args ...string) ([]byte, error)
	Forward(ctx context.Context, pod string, port int, use func(addr string)) error
}

// An Outcome says how a deploy has ended.
type Outcome uint8

// The outcomes.
const (
	Pending     Outcome = iota
	TakenOver           // all new pods are available, and the old ones have stopped
	Rejected            // Segue keeps the new pods unready
	CannotStart         // a new pod's container cannot be created, or keeps exiting
	Superseded          // another deploy has changed the pod template
)

// A Report describes a deploy.
type Report struct {
	Outcome Outcome
	Text    string
	Log     string // the last output of a container that keeps exiting
}

// A Watcher follows the pod template that a Deployment has at the first poll. It judges only by that template's
// pods, and never by the cluster's latest rollout, which may belong to an earlier deploy.
type Watcher struct {
	Cluster Cluster
	Name    string
	// Readiness returns the text of /readyz at an address, whatever the status.
	Readiness func(ctx context.Context, addr string) (string, error)
	Now       func() time.Time

	followed string               // the UID of the template's ReplicaSet
	blocked  map[string]time.Time // by pod, since when one of its containers cannot be created
	probes   int
}

// Poll reads the state of the deploy.
func (w *Watcher) Poll(ctx context.Context) (Report, error) {
	s, err := read(ctx, w.Cluster, w.Name, w.Now())
	if err != nil {
		return Report{}, err
	}

	if s.current == nil {
		return Report{Text: "Kubernetes has not acted on the change yet"}, nil
	}

	w.followed = cmp.Or(w.followed, s.current.Metadata.UID)

	switch {
	case w.followed != s.current.Metadata.UID:
		return Report{Outcome: Superseded, Text: "another deploy has changed the pod template of " + w.Name}, nil
	case len(s.unready) > 0:
		return w.examine(ctx, s.unready), nil
	case s.available() && s.old == 0:
		return Report{Outcome: TakenOver}, nil
	}

	if c := s.current.condition("ReplicaFailure"); c.Status == "True" {
		return Report{Text: c.Message}, nil
	}

	remaining := phrase.Plural(s.old, "old pod remains", "old pods remain")

	return Report{Text: fmt.Sprintf("%d of %d new pods are ready; %s", s.new, s.Spec.Replicas, remaining)}, nil
}

// examine finds out why pods are unready. Segue's verdict applies to all pods of a release, so it asks only one of
// those that are running, each in turn.
func (w *Watcher) examine(ctx context.Context, pods []*object) Report {
	var (
		running []*object
		down    Report
		blocked = map[string]time.Time{}
	)

	for _, pod := range pods {
		r, isDown := w.containers(ctx, pod, blocked)
		if !isDown {
			running = append(running, pod)
		} else if down.Outcome == Pending {
			down = r
		}
	}

	w.blocked = blocked

	if len(running) == 0 {
		return down
	}

	w.probes++

	if r := w.probe(ctx, running[w.probes%len(running)]); r.Outcome != Pending || down.Text == "" {
		return r
	}

	return down
}

// containers reports on a pod that is not running, and adds it to blocked if a container cannot be created.
func (w *Watcher) containers(ctx context.Context, pod *object, blocked map[string]time.Time) (r Report, isDown bool) {
	name := pod.Metadata.Name

	for _, c := range slices.Concat(pod.Status.InitContainers, pod.Status.Containers) {
		waiting, exit := c.State.Waiting, c.State.Terminated
		if waiting != nil && waiting.Reason == "CrashLoopBackOff" {
			exit = c.Last.Terminated
		}

		switch {
		case exit != nil && (exit.ExitCode != 0 || slices.Contains(pod.Status.Containers, c)):
			return w.crashed(ctx, name, c, exit), true
		case waiting != nil && waiting.Reason != "ContainerCreating" && waiting.Reason != "PodInitializing":
			blocked[name] = cmp.Or(w.blocked[name], w.Now())
			if w.Now().Sub(blocked[name]) >= patience {
				r.Outcome = CannotStart
			}

			r.Text = fmt.Sprintf("pod %s cannot start: %s: %s", name, waiting.Reason, waiting.Message)

			return r, true
		}
	}

	if c := pod.condition("PodScheduled"); c.Status == "False" {
		return Report{Text: fmt.Sprintf("pod %s is not scheduled: %s", name, c.Message)}, true
	}

	return Report{Text: fmt.Sprintf("pod %s has not started; see kubectl describe pod %s", name, name)}, pod.Status.Phase != "Running"
}

func (w *Watcher) crashed(ctx context.Context, pod string, c container, exit *cause) Report {
	why := strings.TrimSuffix(exit.Reason+": "+exit.Message, ": ")
	r := Report{Text: fmt.Sprintf("pod %s has exited %s, last with code %d (%s)",
		pod, phrase.Plural(c.Restarts+1, "time", "times"), exit.ExitCode, why)}

	if c.Restarts+1 >= maxCrashes {
		log, err := w.Cluster.Output(ctx, "logs", pod, "--container="+c.Name, "--tail="+logLines)
		if err != nil {
			log = []byte(err.Error())
		}

		r.Outcome, r.Log = CannotStart, string(log)
	}

	return r
}

func (w *Watcher) probe(ctx context.Context, pod *object) Report {
	var (
		text   string
		failed error
	)

	err := w.Cluster.Forward(ctx, pod.Metadata.Name, pod.opsPort(), func(addr string) { text, failed = w.Readiness(ctx, addr) })

	switch {
	case err != nil:
		return Report{Text: "cannot read /readyz of a new pod: " + err.Error()}
	case failed != nil:
		return Report{Text: "a new pod does not answer on its ops port"}
	}

	checks := httpapi.FailedChecks(text)
	if len(checks) == 0 {
		return Report{Text: "a new pod is turning ready"}
	}

	for _, c := range checks {
		if c.Name == "compatible" && !c.Pending && !wiretext.IsCheckIncomplete(c.Err.Error()) {
			return Report{Outcome: Rejected, Text: c.Err.Error()}
		}
	}

	return Report{Text: checks[0].Err.Error()}
}
