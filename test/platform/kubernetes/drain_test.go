//go:build kubernetes && linux

package kubernetes_test

import "testing"

// Each machine is drained as soon as kubectl has finished with the one before, as in an upgrade of Kubernetes.
func TestDrainOfEveryMachine(t *testing.T) {
	t.Parallel()

	p := newPool(t, 3)
	i := install(t, p.flags()...)
	tr := i.write()

	for _, m := range p.machines {
		hosted := func() []pod { return where(i.pods(), func(p pod) bool { return p.Spec.NodeName == m.name }) }
		if len(hosted()) == 0 {
			t.Fatalf("%s has no pod to evict: %v", m.name, i.pods())
		}

		i.logf("draining %v", hosted())
		i.kubectl("drain", m.name, "--delete-emptydir-data", "--timeout", patience.String())
		i.kubectl("uncordon", m.name)
	}

	i.awaitSettled(first)
	tr.verifyFlawless()
}
