//go:build kubernetes && linux

package kubernetes_test

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

const startedEmpty = "the new cluster started empty"

// clusterID returns the ID of the cluster that the ready pods belong to.
func (i *installation) clusterID() string {
	i.t.Helper()

	s, err := i.status()
	fleettest.Must(i.t, err)

	return s.ID
}

func (i *installation) scale(replicas int) {
	i.t.Helper()
	i.kubectl("scale", "deployment/"+app, fmt.Sprint("--replicas=", replicas))
}

// awaitReplacement waits until the given pods are gone, and three others have settled.
func (i *installation) awaitReplacement(old []pod) {
	i.t.Helper()
	i.await("the pods are replaced", func() error { return errors.Join(i.replaced(old), i.settled(first, 3)) })
}

// replaced returns an error while one of the given pods remains.
func (i *installation) replaced(old []pod) error {
	left := where(i.pods(), func(p pod) bool { return slices.ContainsFunc(old, func(o pod) bool { return o.name() == p.name() }) })
	if len(left) > 0 {
		return fmt.Errorf("%v remain", left)
	}

	return nil
}

// awaitAdvice waits until /readyz and the log of a waiting pod give a kubectl command that contains the words, and
// returns that command.
func (i *installation) awaitAdvice(words string) (command []string) {
	i.t.Helper()

	quoted := regexp.MustCompile(`"(kubectl [^"]*` + regexp.QuoteMeta(words) + `[^"]*)"`)

	i.await("a pod advises "+words, func() error {
		var answers []string

		for _, p := range where(i.pods(), func(p pod) bool { return !p.terminating() && p.Status.Phase == "Running" }) {
			answer := p.ops("/readyz")
			if m := quoted.FindStringSubmatch(answer); m != nil && strings.Contains(i.logs(p.name()), m[1]) {
				command = strings.Fields(m[1])

				return nil
			}

			answers = append(answers, answer)
		}

		return fmt.Errorf("the pods answer %q", answers)
	})

	return command
}

// requireEmptyStart requires that the pods belong to a new cluster, say that it started empty, and serve.
func (i *installation) requireEmptyStart(former string) {
	i.t.Helper()

	if i.clusterID() == former {
		i.t.Errorf("the cluster is still %s", former)
	}

	for _, p := range i.pods() {
		if !strings.Contains(i.logs(p.name()), startedEmpty) {
			i.t.Errorf("%v has not logged %q", p, startedEmpty)
		}
	}

	i.write().verify()
}

func TestDeletedPodsLoseNoWrite(t *testing.T) {
	t.Parallel()

	i := install(t)
	i.upgrade(first) // removes SEGUE_EXPECT, which only the manifest of an install has
	tr, cluster := i.write(), i.clusterID()

	// During the second deletion, cached DNS answers list only pods that are gone.
	for range 2 {
		old := i.pods()

		i.kubectl("delete", "pods", "--all", "--wait=false")
		i.awaitReplacement(old)
	}

	old := i.pods()[:2]

	i.kubectl("delete", "pods", old[0].name(), old[1].name(), "--wait=false")
	i.awaitReplacement(old)

	if got := i.clusterID(); got != cluster {
		t.Errorf("the cluster is %s, want %s", got, cluster)
	}

	tr.verify()
}

func TestScaling(t *testing.T) {
	t.Parallel()

	i := install(t)
	tr := i.write()

	for _, replicas := range []int{5, 2, 1, 3} {
		i.scale(replicas)
		i.await(fmt.Sprint(replicas, " pods have settled"), func() error {
			if all := i.pods(); replicas == 1 && len(all) == 1 && all[0].ready() {
				return nil // a sole pod has no mirrors
			}

			return i.settled(first, replicas)
		})
	}

	tr.verifyFlawless()

	// The last pods keep serving, and hand their state to pods that start in time.
	old := i.pods()

	tr.start()
	i.scale(0)
	i.await("the last pods wait", func() error {
		if !strings.Contains(i.logs("*"), "serving until a successor joins") {
			return fmt.Errorf("the pods are %v", i.pods())
		}

		return nil
	})

	more := tr.Stats().Acknowledged + 5*campaignCount

	i.await("they still serve", func() error { return tr.acknowledged(more) })
	i.scale(3)
	i.awaitReplacement(old)
	tr.verify()
}

func TestServiceReturnsFromZero(t *testing.T) {
	t.Parallel()

	i := install(t)
	i.upgrade(first)
	i.write().verifyFlawless()

	former := i.clusterID()

	i.scale(0)
	i.await("no pod is left", func() error {
		if all := i.pods(); len(all) > 0 {
			return fmt.Errorf("the pods are %v", all)
		}

		return nil
	})
	i.scale(3)
	i.awaitSettled(first)
	i.requireEmptyStart(former)
}

// The other pods cannot tell whether the pod of a machine without power is still running, so they must not form a second cluster.
func TestSilentPodPreventsASecondCluster(t *testing.T) {
	t.Parallel()

	p := newPool(t, 2)
	i := install(t, append(p.flags(), "--set", "settings.successor-wait=1s")...)
	i.upgrade(first)

	former, all := i.clusterID(), i.pods()
	lost := slices.MinFunc(all, func(a, b pod) int { return podsOn(all, a) - podsOn(all, b) })

	i.kubectl("cordon", lost.Spec.NodeName)
	p.machine(lost.Spec.NodeName).cutPower(t)
	i.scale(0)
	i.await("only the silent pod is left", func() error {
		if all := i.pods(); len(all) != 1 {
			return fmt.Errorf("the pods are %v", all)
		}

		return nil
	})
	i.scale(3)

	command := i.awaitAdvice("status.podIP=" + lost.Status.PodIP)

	if ready := where(i.pods(), pod.ready); len(ready) > 0 {
		t.Fatalf("%v are ready beside %v", ready, lost)
	}

	i.run(command...)
	i.awaitSettled(first)
	i.requireEmptyStart(former)
}

func podsOn(all []pod, p pod) int {
	return len(where(all, func(other pod) bool { return other.Spec.NodeName == p.Spec.NodeName }))
}

// The other pods cannot tell whether the disk of a crashing pod holds state, so they must not form a second cluster.
func TestCrashingPodsPreventASecondCluster(t *testing.T) {
	t.Parallel()

	i := newInstallation(t)
	i.createSecret()
	i.helmInstall("--set", "image.tag="+unstartable)
	i.upgrade(first)

	command := i.awaitAdvice("delete replicasets")

	if ready := where(i.pods(), pod.ready); len(ready) > 0 {
		t.Fatalf("%v are ready beside crashing pods", ready)
	}

	i.run(command...)
	i.awaitSettled(first)
	i.requireEmptyStart("")
}
