//go:build kubernetes && linux

package kubernetes_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/admin"
)

// Two of three machines are lost for good. The operator follows the advice of the pods, and then that of the CLI.
func TestLostMajorityIsRecovered(t *testing.T) {
	t.Parallel()

	p := newPool(t, 3)
	i := install(t, p.flags()...)
	i.write().verifyFlawless()

	cluster, all := i.clusterID(), i.pods()
	survivor := all[0]

	members, err := ask(survivor, (*admin.Client).Members)
	if err != nil {
		t.Fatal(err)
	}

	lost := slices.DeleteFunc(members, func(m admin.Member) bool { return m.Machine == survivor.Spec.NodeName })
	if len(lost) != 2 {
		t.Fatalf("the pods are %v, want one on each machine", all)
	}

	for _, m := range lost {
		p.machine(m.Machine).cutPower(t)
		p.machine(m.Machine).deleteNode(t)
	}

	i.kubectl("delete", "pods", "--force", all[1].name(), all[2].name())

	command := i.awaitAdvice("raft recover")
	command[slices.Index(command, "POD")] = survivor.name()

	if plan := i.run(command...); !strings.Contains(plan, lost[0].Node) || !strings.Contains(plan, lost[1].Node) {
		t.Errorf("the plan lacks a lost voter:\n%s", plan)
	}

	i.run(append(command, "--lost", lost[0].Node+","+lost[1].Node)...)
	i.await("the shards are served", func() error { return errors.Join(i.forceAwaitedToLeave(survivor), i.settled(first, 3)) })

	if s, err := i.status(); err != nil || s.ID != cluster || s.Losses.Losses == 0 {
		t.Errorf("the status is %+v (%v), want cluster %s with recorded losses", s, err, cluster)
	}

	i.segue("losses", "accept", "--all")

	tr := i.write()
	tr.stop()

	if err := tr.Check(t.Context()); err != nil {
		t.Error(err)
	}
}

// forceAwaitedToLeave runs force-leave on each member whose disk shards are waiting for. It returns an error if there was such a member.
func (i *installation) forceAwaitedToLeave(through pod) error {
	members, err := ask(through, (*admin.Client).Members)
	errs := []error{err}

	for _, m := range members {
		if m.State == "awaited" {
			_, err := i.try("kubectl", "exec", through.name(), "--", "/segue", "force-leave", m.ID.String())
			errs = append(errs, err, fmt.Errorf("%s was awaited", m.Node))
		}
	}

	return errors.Join(errs...)
}
