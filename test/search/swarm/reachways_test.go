//go:build scenarios

package swarm_test

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/testkit/probe"
)

// A way holds the settings and the steps that make a shard enter service by one [probe.Way].
type way struct {
	name          probe.Way
	stores        []storage
	mirrors       int // the percentage of seeds that have mirrors
	prepare       func(*trip)
	provoke       func(*trip)
	waitsForFence bool
}

func ways() []way {
	all, stored := []storage{noStore, noStore, embedded, shared}, []storage{embedded, shared}

	return []way{
		{probe.Commit, all, 30, (*trip).addTarget, (*trip).finishMove, false},
		{probe.TargetRecovery, []storage{noStore, noStore, shared}, 0, (*trip).addTarget, (*trip).killSource, true},
		{probe.Mirror, all, 100, (*trip).addMirror, (*trip).killOwner, true},
		{probe.Standby, all, 100, (*trip).addStandby, (*trip).killDuringSwitch, false},
		{probe.FirstPlacement, all, 50, nil, (*trip).placeFirst, false},
		{probe.Reassignment, []storage{noStore, noStore, embedded}, 30, (*trip).addMirror, (*trip).destroyHosts, true},
		{probe.Checkpoint, []storage{noStore}, 65, (*trip).addMirror, (*trip).stopHosts, false},
		{probe.OwnDisk, []storage{embedded}, 0, (*trip).addMirror, (*trip).restartHosts, true},
		{probe.FormerMirror, []storage{embedded}, 100, (*trip).addMirror, (*trip).returnMirrorFirst, true},
		{probe.SharedStore, []storage{shared}, 0, (*trip).addMirror, (*trip).restartHosts, true},
		{probe.QuarantineBegins, all, 0, (*trip).addRejectingTarget, (*trip).finishMove, false},
		{probe.QuarantineRestarts, []storage{noStore, embedded, shared, shared}, 0, (*trip).quarantineMisfit, (*trip).restartHosts, true},
		{probe.QuarantineEnds, all, 70, (*trip).quarantineMisfit, (*trip).endQuarantine, false},
		{probe.Abort, all, 0, (*trip).addTarget, (*trip).abortMove, false},
		{probe.PassiveFetch, stored, 30, (*trip).passivate, func(x *trip) { x.write(bystanders[0]) }, false},
		{probe.RewindRepair, []storage{shared}, 30, (*trip).addMirror, (*trip).rewindUnderOwner, false},
	}
}

func (x *trip) addTarget() { x.target = x.addHost(x.successor()) }

// addRejectingTarget adds a target that rejects the process straggler, which moves last when moveHalf keeps a move open.
func (x *trip) addRejectingTarget() { x.target = x.addHost(x.rejecting(straggler)) }

// addMirror gives the shard its mirror, if the seed has mirrors. Under the condition halfMoved, that node is also the move's target.
func (x *trip) addMirror() {
	if !x.Mirrors {
		return
	}

	mayReject := x.route.way.name == probe.Checkpoint || (x.route.way.name == probe.FormerMirror && x.route.interruption == earlyFault)

	switch {
	case x.route.condition == halfMoved:
		x.addTarget()
	case mayReject && len(x.hosts()) == 1 && chance(x.rand, 75):
		x.quarantineMisfit()
	case x.route.condition != quarantined || x.replacesMirror():
		m := x.addHost(x.release)
		x.awaitShard("the new mirror", func(o admin.Owner) bool { return x.named(o.Mirror) == m })
	}

	x.awaitMirror()
}

func (x *trip) addStandby() {
	x.addMirror()
	x.addTarget()
}

func (x *trip) quarantineMisfit() { x.quarantine(misfit) }

func (x *trip) passivate() {
	x.addMirror()
	x.awaitPassive()
}

func (x *trip) placeFirst() {
	x.provision(1, x.release)
	x.within(wayWithin, func() bool { return x.arrived })
	x.awaitHealed()
	x.write(bystanders...)
}

func (x *trip) finishMove() {
	if x.holdingMove != nil {
		x.holdingMove.release()
	} else {
		x.beginMove(x.target)
	}
}

func (x *trip) abortMove() {
	x.moveHalf()

	switch x.rand.IntN(3) {
	case 0:
		x.riskQuarantined(x.target)
		x.powerOff(x.target)
	default:
		x.operate("an abort", func(ctx context.Context, c *admin.Client) error {
			_, err := c.AbortRollout(ctx, x.revision, admin.AbortRequest{})

			return unless(err == nil || x.route.interruption == earlyFault, "%w", err)
		})
	}
}

// riskQuarantined allows the loss of the quarantined processes of a node, which have no mirror.
func (x *trip) riskQuarantined(m *machine) {
	for _, p := range x.quarantines() {
		if x.named(p.Node) == m || x.holdingMove != nil {
			x.riskVolatile(p.Process)
		}
	}
}

func (x *trip) killSource() {
	x.moveHalf()
	x.riskVolatile(straggler)

	if x.route.condition == hung {
		x.riskVolatile(subject)
	}

	x.killOwner()
}

func (x *trip) killOwner() {
	owner := x.owner()
	x.riskQuarantined(owner)

	if x.route.interruption == earlyFault || x.release.storage == embedded {
		x.crash(lateBoot, owner)
	} else {
		x.powerOff(owner)
	}
}

// killDuringSwitch replaces the mirror, and kills the owner after the log has removed the old mirror but before it records the new one.
func (x *trip) killDuringSwitch() {
	owner := x.owner()
	x.riskQuarantined(owner)

	x.on(func(s signal) bool { return s.frame == handoff.FrameClose && s.at == x.target }, func(signal) {
		x.killWhenUnmirrored(owner, 100)
	})
	x.beginMove(x.target)
}

func (x *trip) killWhenUnmirrored(owner *machine, polls int) {
	list, err := x.keepers[0].run.Admin().Owners(x.t.Context(), admin.OwnerFilter{})

	switch {
	case err == nil && list[0].Mirror == "":
		if x.route.interruption == earlyFault {
			x.riskVolatile(x.ledger.addresses()...)
		}

		x.crash(lateBoot, owner)
	case polls > 0:
		x.after(x.Latency/2, func() { x.killWhenUnmirrored(owner, polls-1) })
	}
}

// destroyHosts replaces all hosts and their disks.
func (x *trip) destroyHosts() {
	var names []string

	x.sleep(time.Second) // until the leader has the count of processes
	x.ledger.risk(x.ledger.addresses()...)

	for _, m := range x.hosts() {
		names = append(names, m.run.Name().String())
		x.kill(0, m)
		x.discard(m)
	}

	x.provision(1, x.release)
	x.sleep(tripFence)

	for _, name := range names {
		x.operate("the removal of "+name, func(ctx context.Context, c *admin.Client) error {
			_, err := c.ForceLeave(ctx, name)

			return unless(err == nil || errors.Is(err, segue.ErrNotFound), "%w", err)
		})
	}
}

// stopHosts stops all hosts, in some seeds during a slow turn of a quarantined process.
func (x *trip) stopHosts() {
	if x.Mirrors && x.holdingMove == nil && x.route.condition != hung && x.route.interruption != earlyFault && x.plan.seed%3 != 0 {
		x.stopWithoutLeader()

		return
	}

	for _, p := range x.quarantines() {
		if (p.Process != subject || x.route.condition == quarantined) && chance(x.rand, 50) {
			x.after(time.Second+upTo(x.rand, time.Second), x.stall(p.Process, stallTurn{}, callTimeout).release)
		}
	}

	x.terminate(pick(x.rand, x.hosts(), x.machines)...)
}

// stopWithoutLeader stops the hosts while the keepers are down, so the log still has the mirror when they return.
// The mirror joins while the owner is regaining its shards.
func (x *trip) stopWithoutLeader() {
	owner := x.owner()

	x.kill(time.Hour, x.keepers...)
	x.stop(x.hosts()...)
	x.start(x.keepers...)
	x.awaitReady(x.keepers...)
	x.start(owner)
	x.after(80*time.Millisecond+upTo(x.rand, 80*time.Millisecond), func() { x.start(without(x.hosts(), owner)...) })
}

// restartHosts restarts all hosts. In some seeds, a shared store is rewound while they are down.
func (x *trip) restartHosts() {
	switch {
	case !x.durable(), x.holdingMove == nil && chance(x.rand, 25):
		x.stopHosts()
	case x.release.storage == shared && x.holdingMove == nil && chance(x.rand, 60):
		rewind := x.writeAfterBackup(pick(x.rand, misfit, misfit, bystanders[0]))
		x.powerOff(x.hosts()...)
		rewind()
	default:
		x.powerOff(pick(x.rand, x.hosts(), x.machines)...)
	}
}

// writeAfterBackup backs up the database and then writes to a process. It returns a function that restores the backup, and so
// loses the write.
func (x *trip) writeAfterBackup(address string) (rewind func()) {
	x.clients.pauses.Add(1)
	x.sleep(time.Second)

	for _, p := range x.quarantines() {
		x.ledger.risk(p.Process) // the next owner cannot tell whether the missing writes were to this process
	}

	restore := x.database.Backup()

	x.write(address)
	x.sleep(2 * time.Second) // until the log has the store's position

	return func() {
		x.notef("rewind the database")
		x.ledger.risk(address)
		x.clients.pauses.Add(-1)
		restore()
	}
}

func (x *trip) rewindUnderOwner() { x.writeAfterBackup(bystanders[0])() }

func (x *trip) returnMirrorFirst() {
	owner := x.owner()
	others := without(x.machines, owner)

	x.crash(lateBoot+4*time.Second, owner)
	x.crash(time.Second, others...)
}

// endQuarantine ends the quarantine of the process misfit: it stops the mirror that rejects the process, or else repairs and retries it.
func (x *trip) endQuarantine() {
	if shard := x.shard(); x.holderOf(misfit) == x.named(shard.Owner) && x.holdingMove == nil {
		if x.route.interruption == earlyFault {
			x.restartHosts()
		} else {
			x.terminate(x.named(shard.Mirror))
		}

		return
	}

	x.tell(misfit, setMark{}, nil)
	x.operate("a retry", func(ctx context.Context, c *admin.Client) error {
		list, err := c.Quarantined(ctx)
		if slices.ContainsFunc(list, func(p admin.Process) bool { return p.Process == misfit }) {
			_, err = c.RetryProcess(ctx, misfit)
		}

		return err
	})

	if x.holdingMove != nil {
		x.after(time.Second, x.holdingMove.release)
	}
}
