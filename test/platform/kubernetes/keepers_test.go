//go:build kubernetes && linux

package kubernetes_test

import (
	"fmt"
	"testing"

	"github.com/segue-cluster/segue/admin"
)

func TestKeepers(t *testing.T) {
	t.Parallel()

	i := newInstallation(t)
	i.createSecret()
	i.helmInstall("--set", "keepers.replicas=3,keepers.storageClassName="+i.provideVolumes(shared, 2))
	i.awaitSettled(first)
	i.awaitKeepers(first)

	tr, id := i.write(), i.onlyCluster().ID

	i.upgrade(second) // also restarts the keepers, whose image is not pinned
	i.awaitSettled(second)

	keepers := i.awaitKeepers(second)

	i.upgrade(third, "--set", "keepers.image="+repository+":"+second)
	i.awaitSettled(third)
	i.requireUntouched(keepers)
	tr.verifyFlawless()
	tr.start()

	i.kubectl("delete", "pods", "--all")
	i.awaitSettled(third)
	i.awaitKeepers(second)
	i.requireCluster(id)
	tr.verify()
}

// awaitKeepers waits until three ready keepers with the image of a release are the only voters, and returns them.
func (i *installation) awaitKeepers(release string) (keepers []pod) {
	i.t.Helper()
	i.await("the keepers of "+release+" vote", func() error {
		keepers = where(i.allPods(), func(p pod) bool { return p.component() == "keeper" && p.ready() && p.release() == release })
		if len(keepers) != 3 {
			return fmt.Errorf("the pods are %v", i.allPods())
		}

		p, err := i.readyPod()
		if err != nil {
			return err
		}

		members, err := ask(p, (*admin.Client).Members)

		for _, m := range members {
			if votes := m.Raft == admin.RaftVoter || m.Raft == admin.RaftLeader; m.Status == admin.StatusAlive && votes == m.Hosting {
				return fmt.Errorf("%s has the role %s", m.Node, m.Raft)
			}
		}

		return err
	})

	return keepers
}
