package history

import (
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// An Event describes the effect of one log entry, or is a hint: one node's local observation.
type Event struct {
	Index uint64    `msgpack:"x"`           // raft index of the entry, 0 for a hint
	Time  time.Time `msgpack:"a,omitempty"` // when the leader appended the entry; zero if unknown
	Type  Type      `msgpack:"t"`
	Node  string    `msgpack:"n,omitempty"` // name of the node concerned, or ""
	To    string    `msgpack:"o,omitempty"` // name of the receiving node
	// Shards are the shards concerned, ascending.
	Shards  []segue.ShardID `msgpack:"s,omitempty"`
	Rollout segue.Revision  `msgpack:"r,omitempty"`  // 0 for none
	Text    string          `msgpack:"m,omitempty"`  // human-readable, one line
	Alert   Alert           `msgpack:"al,omitempty"` // "" for a routine event
	Lost    uint64          `msgpack:"lo,omitempty"` // number of lost processes, for [AlertLoss]
}

// A Type names an event, as subject.verb. Types are part of the wire format and never change.
type Type string

// The types.
const (
	ClusterFormed  Type = "cluster.formed"
	ClusterRaised  Type = "cluster.raised" // newer commands may be used
	MemberJoined   Type = "member.joined"
	MemberDraining Type = "member.draining"
	MemberResumed  Type = "member.resumed"  // no longer draining
	MemberReserved Type = "member.reserved" // failed, and its shards wait for it
	MemberLeft     Type = "member.left"
	MemberGivenUp  Type = "member.given_up"

	// MemberSuspended reports that a node's lease has expired, and MemberBack that the node may serve again.
	MemberSuspended Type = "member.suspended"
	MemberBack      Type = "member.back"

	MemberForgot   Type = "member.forgotten" // removed after being fenced
	LeaderElected  Type = "leader.elected"
	ShardPlaced    Type = "shard.placed"   // has its first owner
	ShardAssigned  Type = "shard.assigned" // should have another owner
	ShardMoving    Type = "shard.moving"
	ShardMoved     Type = "shard.moved"
	ShardReturned  Type = "shard.returned" // the session was aborted
	ShardHeld      Type = "shard.held"
	ShardReleased  Type = "shard.released" // is not held any more
	ShardTaken     Type = "shard.taken_over"
	ShardMirrored  Type = "shard.mirrored"   // has a mirror in sync
	ShardAlone     Type = "shard.unmirrored" // lost its mirror, or failed to get one
	RolloutStarted Type = "rollout.started"
	RolloutStage   Type = "rollout.stage"
	RolloutPhase   Type = "rollout.phase"
	HookFailed     Type = "hook.failed"
	LossRecorded   Type = "loss.recorded"
	LossReset      Type = "loss.reset"
	LossAccepted   Type = "loss.accepted" // an operator accepted the loss

	// ProcessQuarantined is a process that could not move with its shard.
	ProcessQuarantined Type = "process.quarantined"

	// Gap says that events up to its index may be missing.
	Gap Type = "gap"
)

// The types of hints, which are one node's local observations. They are neither logged nor
// replayed, and other nodes may disagree.
const (
	MemberSuspect   Type = "member.suspect"
	MemberFailed    Type = "member.failed" // gossip declared the node dead
	MemberRecovered Type = "member.recovered"
	MemberDuplicate Type = "member.duplicate_name"
	LeaderLost      Type = "leader.lost"
)

// A Reading is the part of an event that must be read before its entry is
// applied.
type Reading struct {
	member  ownership.Member // the member that the command concerns
	rollout ownership.Rollout
	level   uint32

	hook notes.Note[notes.HookRun] // the stored outcome of a rollout hook (a service's callback), if the command writes one
}

// Read captures the state that applying an entry may overwrite.
func Read(t *ownership.Table, cmd ownership.Command) Reading {
	r := Reading{level: t.Level}

	switch c := cmd.(type) {
	case ownership.Join:
		r.member = t.Members[c.Node]
	case ownership.Leave:
		r.member = t.Members[c.Node]
	case ownership.RolloutAdvance:
		if _, key, ok := notes.Hooks.WrittenBy(c); ok {
			r.hook = key.Read(t)
		}

		if ro, ok := t.Rollout(c.Revision); ok {
			r.rollout = *ro
		}
	}

	return r
}

// Event returns the event of an applied entry, or false if it had no effect. It takes the resulting table and the
// start token of the node that proposed the entry.
func (r Reading) Event(t *ownership.Table, proposer uint64, cmd ownership.Command, res *ownership.Result) (Event, bool) {
	n := eventBuilder{t: t, res: res}
	n.members(r, proposer, cmd)
	n.shards(cmd)
	n.rollouts(r, cmd)
	n.Index = res.Index

	for _, c := range res.Changes {
		if n.about {
			n.Shards = append(n.Shards, c.Shard)
		}
	}

	return n.Event, n.Type != ""
}

// eventBuilder is an event under construction.
type eventBuilder struct {
	Event

	t     *ownership.Table
	res   *ownership.Result
	about bool // the event lists the shards that the entry changed
}

func (n *eventBuilder) say(typ Type, format string, args ...any) {
	n.Type, n.Text = typ, fmt.Sprintf(format, args...)
}

// name returns a node's name, or its ID if it is not a member.
func (n *eventBuilder) name(id segue.NodeID) string {
	if m, ok := n.t.Members[id]; ok {
		return m.Name
	}

	return id.String()
}

func (n *eventBuilder) members(r Reading, proposer uint64, cmd ownership.Command) {
	changed := len(n.res.Members) > 0

	switch c := cmd.(type) {
	case ownership.Genesis:
		if n.t.Index == n.res.Index && c.ID == n.t.ID && r.level == 0 {
			n.say(ClusterFormed, "cluster %s was formed with %d shards", c.Cluster, c.Shards)
		}
	case ownership.SetLevel:
		n.level(r, proposer, c)
	case ownership.Join:
		n.Node = c.Name
		if changed && r.member.Inc != 0 {
			n.say(MemberJoined, "%s restarted with release %s", c.Name, c.Release)
		} else if changed {
			n.say(MemberJoined, "%s joined with release %s", c.Name, c.Release)
		}
	case ownership.Leave:
		n.Node = r.member.Name
		if changed && r.member.Fenced {
			n.say(MemberForgot, "fenced node %s was removed", n.Node)
		} else if changed {
			n.say(MemberLeft, "%s left", n.Node)
		}
	case ownership.Drain:
		if changed && n.reserves(c, proposer) {
			n.Node = n.name(c.Node)
			n.say(MemberReserved, "the shards of %s are reserved for its return", n.Node)
		} else if changed {
			n.standing(cmd)
		}
	case ownership.Fence, ownership.Suspend, ownership.Resume:
		if changed {
			n.standing(cmd)
		}
	}
}

// reserves reports whether the leader marks a failed node as draining only to reserve its shards. A
// [MemberDraining] event would make the crash look like a graceful stop.
func (n *eventBuilder) reserves(mark ownership.Drain, proposer uint64) bool {
	return mark.On && proposer != n.t.Members[mark.Node].Start && notes.Reserving.Of(mark.Inc).Read(n.t).Value
}

// standing describes a change in a member's status: drained, fenced, suspended or resumed.
func (n *eventBuilder) standing(cmd ownership.Command) {
	switch c := cmd.(type) {
	case ownership.Drain:
		n.Node = n.name(c.Node)
		if c.On {
			n.say(MemberDraining, "%s is draining", n.Node)
		} else {
			n.say(MemberResumed, "%s may own shards again", n.Node)
		}
	case ownership.Fence:
		n.Node = n.name(c.Node)
		n.say(MemberGivenUp, "%s was fenced: %s", n.Node, c.Reason)
	case ownership.Suspend:
		n.Node = n.name(c.Node)

		if n.t.Members[c.Node].Draining {
			n.say(MemberSuspended, "%s stopped serving during its drain; its unmirrored shards are unavailable", n.Node)
		} else {
			n.say(MemberSuspended, "%s lost its lease; its unmirrored shards are unavailable", n.Node)
		}
	case ownership.Resume:
		n.Node = n.name(c.Node)
		if len(n.t.AbortHandoffs(c.Node)) > 0 { // the leader also resumes a dead source, to abort its handoffs
			n.say(MemberBack, "%s is no longer suspended, so its handoffs can end", n.Node)
		} else {
			n.say(MemberBack, "%s regained its lease", n.Node)
		}
	}
}

// Mark returns the command that a new leader proposes to produce a [LeaderElected] event. It sets the command
// level to 0, which every release refuses, so it changes nothing. The start token in its entry identifies the
// leader.
func Mark() ownership.Command { return ownership.SetLevel{} }

// level describes a SetLevel command, which either raises the command level or is a new leader's [Mark].
func (n *eventBuilder) level(r Reading, proposer uint64, c ownership.SetLevel) {
	if c != Mark() {
		if n.res.Err() == nil && c.Level != r.level {
			n.say(ClusterRaised, "command level raised to %d", c.Level)
		}

		return
	}

	for _, m := range n.t.Members {
		if m.Start == proposer {
			n.Node = m.Name
			n.say(LeaderElected, "%s leads", n.Node)
		}
	}
}
