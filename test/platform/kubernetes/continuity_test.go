//go:build kubernetes && linux

package kubernetes_test

import (
	"fmt"
	"slices"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// requireUntouched requires that the pods are still ready, and that none has restarted.
func (i *installation) requireUntouched(before []pod) {
	i.t.Helper()

	now := i.allPods()

	for _, was := range before {
		if !slices.ContainsFunc(now, func(p pod) bool {
			return p.Metadata.UID == was.Metadata.UID && p.ready() && p.restarts() == was.restarts()
		}) {
			i.t.Fatalf("%v was stopped or restarted; the pods are %v", was, now)
		}
	}
}

// onlyCluster returns the status of the cluster, and requires that all ready pods belong to it.
func (i *installation) onlyCluster() admin.Status {
	i.t.Helper()

	one, err := i.status()
	fleettest.Must(i.t, err)

	for _, p := range where(i.pods(), pod.ready) {
		s, err := ask(p, (*admin.Client).Status)
		fleettest.Must(i.t, err)

		if s.ID != one.ID {
			i.t.Fatalf("%v belongs to cluster %s, and %s to %s", p, s.ID, one.Node, one.ID)
		}
	}

	return one
}

// requireCluster requires that all ready pods belong to the cluster with an ID.
func (i *installation) requireCluster(id string) {
	i.t.Helper()

	if now := i.onlyCluster().ID; now != id {
		i.t.Fatalf("cluster %s was replaced by %s", id, now)
	}
}

// awaitMirrors waits until the shards have mirrors, or until none needs one.
func (i *installation) awaitMirrors(want bool) {
	i.t.Helper()
	i.await(fmt.Sprint("the state is mirrored: ", want), func() error {
		s, err := i.status()
		if err == nil && (s.Shards.Unmirrored > 0 || (s.Shards.Mirrored > 0) != want) {
			return fmt.Errorf("the shards are %+v", s.Shards)
		}

		return err
	})
}

func (i *installation) awaitNoPods() {
	i.t.Helper()
	i.await("all pods are gone", func() error {
		if left := i.allPods(); len(left) > 0 {
			return fmt.Errorf("the pods are %v", left)
		}

		return nil
	})
}

// loseAllPods kills the pods of the Deployment. A quota holds back their replacements until they are gone.
func (i *installation) loseAllPods() {
	i.t.Helper()
	i.kubectl("create", "quota", "no-pods", "--hard=pods=0")
	i.kubectl("delete", "pods", "--all", "--grace-period=1")
	i.awaitNoPods()
	i.kubectl("delete", "quota", "no-pods")
	i.kubectl("annotate", "replicasets", "--all", "quota=lifted") // ends the ReplicaSets' backoff, which can last for minutes
}
