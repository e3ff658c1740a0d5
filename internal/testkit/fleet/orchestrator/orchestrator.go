// Package orchestrator decides which pods to create and terminate in a rolling update, as the
// controllers of Kubernetes do. It goes by readiness alone. The tests that use it run the pods, as
// simulated nodes or as containers.
package orchestrator

import "slices"

// A Status describes a pod that has not been removed yet.
type Status struct {
	Updated     bool // it runs the desired template
	Ready       bool // it passed its last probe
	Terminating bool // it was told to stop
}

func (s Status) available() bool { return s.Ready && !s.Terminating }

// A Deployment replaces pods by new ones.
type Deployment struct {
	Replicas       int
	MaxSurge       int // extra pods allowed beyond Replicas; terminating pods do not count, so several may drain at once
	MaxUnavailable int // how far the number of ready pods may fall below Replicas
}

// A Plan is the result of one pass of a controller.
type Plan[Pod any] struct {
	Terminate []Pod
	Create    int // the number of pods to create from the desired template
}

// Reconcile makes one pass of a Deployment's rolling update. Outdated pods are terminated in the
// order given, unready ones first.
func Reconcile[Pod any](d Deployment, pods []Pod, status func(Pod) Status) Plan[Pod] {
	var (
		oldReady, oldUnready []Pod
		updated, newReady    int
	)

	for _, p := range pods {
		switch s := status(p); {
		case s.Terminating:
		case s.Updated && s.Ready:
			updated++
			newReady++
		case s.Updated:
			updated++
		case s.Ready:
			oldReady = append(oldReady, p)
		default:
			oldUnready = append(oldUnready, p)
		}
	}

	// At least Replicas - MaxUnavailable pods must remain. An unready old pod counts as remaining, because it may
	// recover. An unready new pod does not.
	old := slices.Concat(oldUnready, oldReady)
	surplus := len(old) + newReady - (d.Replicas - d.MaxUnavailable)
	terminate := old[:min(max(surplus, 0), len(old))]

	remaining := updated + len(old) - len(terminate)
	create := min(d.Replicas-updated, d.Replicas+d.MaxSurge-remaining)

	return Plan[Pod]{Terminate: terminate, Create: max(create, 0)}
}

// NextInPlace returns the pod that a StatefulSet restarts now with its name and disk, if any. It
// restarts one outdated pod at a time, and a ready one only while all are ready.
func NextInPlace[Pod any](pods []Pod, status func(Pod) Status) (next Pod, ok bool) {
	if slices.ContainsFunc(pods, func(p Pod) bool { return status(p).Terminating }) {
		return next, false
	}

	allReady := !slices.ContainsFunc(pods, func(p Pod) bool { return !status(p).Ready })

	for _, p := range pods {
		if s := status(p); !s.Updated && (allReady || !s.Ready) {
			return p, true
		}
	}

	return next, false
}

// Pending returns a pod that keeps an update from being complete, if any: one that is unready or
// terminating, or else an outdated one.
func Pending[Pod any](pods []Pod, status func(Pod) Status) (pending Pod, ok bool) {
	i := slices.IndexFunc(pods, func(p Pod) bool { return !status(p).available() })
	if i < 0 {
		i = slices.IndexFunc(pods, func(p Pod) bool { return !status(p).Updated })
	}

	if i < 0 {
		return pending, false
	}

	return pods[i], true
}
