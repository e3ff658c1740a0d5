//go:build scenarios

package swarm_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/probe"
)

// direct runs one way with one condition, under the checks of TestReach, and requires that the way is taken.
func direct(t *testing.T, w way, condition column) {
	t.Helper()

	table := reachTable{}

	synctest.Test(t, func(t *testing.T) { travel(t, drawRoute([]route{{way: w, condition: condition}}, 1), table) })

	if table[cell{w.name, condition}] != 1 {
		t.Errorf("the way %q was not taken", w.name)
	}
}

func TestStoppedStandbyAdoptsTheOnlyCopy(t *testing.T) {
	direct(t, way{name: probe.Standby, stores: []storage{noStore}, mirrors: 100, prepare: (*trip).addStandby, provoke: func(x *trip) {
		x.killDuringSwitch()
		x.sleep(tripFence / 2)
		x.terminate(x.target)
	}}, ordinary)
}

func TestRewindIsRecordedIfAQuarantineEndsBeforeItsLoad(t *testing.T) {
	direct(t, way{name: probe.QuarantineRestarts, stores: []storage{shared}, prepare: (*trip).quarantineMisfit, provoke: func(x *trip) {
		heir, holder := x.owner(), x.holderOf(misfit)
		rewind := x.writeAfterBackup(misfit)

		x.on(func(s signal) bool { return s.way == probe.QuarantineRestarts }, func(signal) { x.crash(tickTime, heir) })
		x.crash(lateBoot, holder)
		rewind()
	}}, ordinary)
}

func TestEarlierRewindIsNoLossOfAQuarantinedProcess(t *testing.T) {
	direct(t, way{name: probe.QuarantineRestarts, stores: []storage{shared}, prepare: (*trip).quarantineMisfit, provoke: func(x *trip) {
		x.crash(tickTime, x.holderOf(misfit))
	}}, lost)
}

func TestOldMajorVersionStaysRetiredAfterAnotherRollout(t *testing.T) {
	direct(t, way{
		name: probe.Commit, stores: []storage{noStore},
		prepare: func(x *trip) { x.remove(x.move(x.successor())) },
		provoke: func(x *trip) { x.terminate(x.owner()) },
	}, acrossMajor)
}

func TestOldMajorVersionDoesNotReportANewProcessAsAbsent(t *testing.T) {
	direct(t, way{
		name: probe.Commit, stores: []storage{noStore},
		prepare: func(x *trip) { x.write("round/new") },
		provoke: func(x *trip) { x.terminate(x.owner()) },
	}, acrossMajor)
}

func TestExchangeQuarantinesAPassiveMisfit(t *testing.T) {
	direct(t, way{name: probe.Commit, stores: []storage{embedded}, mirrors: 100, prepare: func(*trip) {}, provoke: func(x *trip) {
		owner, mirror := x.owner(), x.addHost(x.rejecting(misfit))
		x.awaitMirror()
		x.await("passivation on the mirror", func() error {
			count := x.metric(mirror.run, "segue_passive_processes")

			return unless(count >= len(bystanders), "%v processes are passive", count)
		})
		x.sleep(3 * time.Second) // the misfit was used last, and so becomes passive last
		x.beginMove(mirror)

		if holder := x.holderOf(misfit); holder != owner {
			t.Errorf("%s is quarantined on %v, want %v", misfit, holder, owner)
		}
	}}, passive)
}
