//go:build scenarios

package swarm_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/probe"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
)

// enterLastingCondition brings about the route's condition if that condition survives a move of the shard.
func (x *trip) enterLastingCondition() {
	switch x.route.condition { //nolint:exhaustive // see enterPassingCondition
	case quarantined:
		x.quarantine(subject)
	case parked:
		x.remove(x.leaveBehind(subject))
	case poisoned:
		x.command("poison "+subject, func(ctx context.Context, c *admin.Client) (admin.Rollout, error) {
			return admin.Rollout{}, testcluster.Poison(ctx, c, subject, "a bug")
		})
	case lost:
		x.loseSubject()
	case inBlock:
		x.moveInBlock()
	case acrossMajor:
		x.crossMajor()
	}

	if x.firstProtected > 0 && (x.route.durable() || x.Mirrors) {
		to := x.successor()
		to.storage, x.firstProtected = x.route.release.storage, to.serial
		x.remove(x.move(to))
	}
}

func (x *trip) moveInBlock() {
	from, to := x.owner(), x.addHost(x.successor())

	if x.Passivate { // the processes may have turned passive while the node joined, and a block takes only those in memory
		x.write(bystanders...)
	}

	x.beginMove(to)
	x.awaitPhase(x.revision, admin.Completed)
	x.remove(from)
}

// enterPassingCondition brings about the route's condition if a move of the shard would end it. Otherwise it confirms that the
// condition still holds.
func (x *trip) enterPassingCondition() {
	switch x.route.condition { //nolint:exhaustive // the others need nothing
	case quarantined:
		x.holderOf(subject)
	case parked, poisoned:
		x.tell(subject, readAll{}, segue.ErrPoisoned)
	case lost:
		x.tell(subject, readAll{}, segue.ErrProcessLost)
	case hung:
		x.hang()
	case passive:
		x.awaitPassive()
	case inBlock:
		x.await("a block", func() error { return unless(x.takes.Load() > 0, "none has been taken") })
	case halfMoved:
		x.moveHalf()
	}
}

// hang blocks a handler of the subject process until the way has been taken. If the way needs a session and there is no store,
// it blocks a query, because a blocked write to a state without a copy would prevent every session.
func (x *trip) hang() {
	if x.durable() || x.target == nil {
		x.stall(subject, stallTurn{}, time.Second)
	} else {
		x.stall(subject, stallRead{}, time.Second)
	}
}

func (x *trip) awaitPassive() {
	owner := x.owner()

	x.await("passivation", func() error {
		count := x.metric(owner.run, "segue_passive_processes")

		return unless(count >= len(bystanders), "%v processes are passive", count)
	})
}

// rejecting returns a new release that cannot convert the state of the given process.
func (x *trip) rejecting(address string) release {
	r := x.successor()
	r.version++
	x.tell(address, setMark{r.version}, nil)

	return r
}

// leaveBehind moves the shard to a release that rejects a process, and returns the node on which that process is quarantined.
func (x *trip) leaveBehind(address string) *machine {
	x.move(x.rejecting(address))

	return x.holderOf(address)
}

// quarantine separates a process from its shard, because either the mirror or the next owner rejects it.
func (x *trip) quarantine(address string) {
	if !x.Mirrors || len(x.hosts()) > 1 || (address == subject && x.replacesMirror()) {
		x.leaveBehind(address)

		return
	}

	older := x.successor()
	older.version = 1

	x.tell(address, setMark{older.version}, nil)
	x.addHost(older)
	x.holderOf(address)
	x.awaitMirror()
}

// replacesMirror reports whether the route's way begins by ending the shard's mirror, which would also end a quarantine on the owner.
func (x *trip) replacesMirror() bool {
	return x.route.way.name == probe.Standby || x.route.way.name == probe.FormerMirror
}

func (x *trip) quarantines() (list []admin.Process) {
	x.operate("the quarantined processes", func(ctx context.Context, c *admin.Client) (err error) {
		list, err = c.Quarantined(ctx)

		return err
	})

	return list
}

// holderOf waits until a process is quarantined, and returns its node.
func (x *trip) holderOf(address string) (holder *machine) {
	x.await("the quarantine of "+address, func() error {
		for _, p := range x.quarantines() {
			if p.Process == address {
				holder = x.named(p.Node)
			}
		}

		return unless(holder != nil, "it is in its shard")
	})

	return holder
}

func (x *trip) awaitMirror() {
	x.awaitShard("a mirror", func(o admin.Owner) bool { return o.Mirror != "" && o.Mirror == o.AssignedMirror && o.Session == 0 })
}

// loseSubject loses the state of the subject process, and leaves the loss unaccepted. With a store, it rewinds the store, so
// the loss record cannot name the process. Without one, it kills the owner during a move, so the record names it.
func (x *trip) loseSubject() {
	x.ledger.risk(subject)

	owner := x.owner()

	if x.durable() {
		x.ledger.risk(busy)
		x.sleep(2 * time.Second) // until the log has the store's position
		x.crash(tickTime, owner)
		x.rewind()
	} else {
		x.holdMove(subject, x.addHost(x.successor()))
		x.crash(tickTime, owner)
		x.awaitPhase(x.revision, admin.Completed)
		x.awaitReady(owner)
		x.remove(owner)
	}

	x.tell(subject, readAll{}, segue.ErrProcessLost)
	x.step.kills = 0
}

// crossMajor rolls out a major version, which shelves the old state of the process crossing. The shelved state is kept for as
// long as the old node runs.
func (x *trip) crossMajor() {
	x.tell(crossing, increment{}, nil)

	to := x.successor()
	to.major = true
	x.beginMove(x.provision(1, to)[0]) // the node is not ready until the rollout accepts the restart
	x.awaitPhase(x.revision, admin.Completed)

	x.write(crossing)
	x.write(crossing) // after this write, the shelved state counts as an older one
}

// stopOldMajor stops the hosts of the old major version. Their error advises that when they own a shard after the new major
// version was finalized.
func (x *trip) stopOldMajor() {
	x.stop(slices.DeleteFunc(x.hosts(), func(m *machine) bool { return m.release.major })...)
}

// moveHalf begins a move of the shard, and keeps it open by blocking a turn of the process straggler.
func (x *trip) moveHalf() {
	if x.holdingMove != nil {
		return
	}

	if x.target == nil {
		x.addTarget()
	}

	x.holdingMove = x.holdMove(straggler, x.target)
}

func (x *trip) holdMove(address string, to *machine) *stall {
	s := x.stall(address, stallTurn{}, time.Minute)
	before := x.cutovers.Load()

	x.beginMove(to)
	x.await("a cutover", func() error { return unless(x.cutovers.Load() > before || x.step.kills > 0, "there was none") })
	x.sleep(time.Second)

	return s
}

// tell repeats a message until it has the expected outcome.
func (x *trip) tell(address string, message any, expected error) {
	x.await("an answer of "+address, func() error {
		return x.aside(callTimeout, func(ctx context.Context) error {
			_, err := x.send(ctx, address, message, callTimeout)

			return unless(errors.Is(err, expected), "%T has the outcome %v, want %v", message, err, expected)
		})
	})
}

func isParked(err error) bool {
	return errors.Is(err, segue.ErrPoisoned) && !strings.Contains(err.Error(), "panicked")
}

// addReader starts a node that can read every parked process.
func (x *trip) addReader() {
	if slices.ContainsFunc(x.hosts(), func(m *machine) bool { return !m.release.faulty }) {
		return
	}

	r := x.successor()
	r.version += 2
	r.faulty = false
	x.provision(1, r)
}
