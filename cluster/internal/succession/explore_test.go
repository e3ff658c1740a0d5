package succession_test

import (
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/succession"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// The nodes. The owner stops at the beginning. The spare one never does, has no copy, and wins ties.
var owner, spare, partner = segue.NodeID{1}, segue.NodeID{2}, segue.NodeID{3}

const (
	processes   = 5
	releaseWait = time.Minute
	maxRestarts = 2
)

// A setup is the cluster at the moment at which the owner of its only shard stops.
type setup struct {
	storage, partnerStorage, spareStorage ownership.Storage

	role       string // of the partner: "", "target", "pairing", "mirror" or "swap", as both a mirror and a target
	checkpoint bool   // the owner has no store, but writes a checkpoint
	saves      bool   // the partner writes a checkpoint
	outdated   bool   // the owner's store is restored from a snapshot
	unused     bool
	oldLeader  bool // fences and admits without aborting sessions first
}

func (s setup) mirrors() bool { return s.role == "mirror" || s.role == "swap" }

func setups() []setup {
	const none, local, shared = ownership.StorageNone, ownership.StorageLocal, ownership.StorageShared

	list := []setup{
		{unused: true, checkpoint: true},
		{storage: local, spareStorage: local, unused: true},
		{storage: local, partnerStorage: local, role: "swap"},
		{storage: local, partnerStorage: local, role: "mirror", outdated: true},
		{role: "mirror", saves: true},
		{role: "swap", saves: true, checkpoint: true},
	}

	for _, s := range []setup{
		{},
		{checkpoint: true},
		{storage: local, spareStorage: local},
		{storage: local, partnerStorage: local},
		{storage: shared},
		{storage: shared, spareStorage: shared},
		{storage: shared, partnerStorage: shared},
	} {
		for _, s.role = range []string{"", "target", "pairing", "mirror"} {
			list = append(list, s)
		}

		if s.storage != none {
			s.role, s.oldLeader = "target", true
			list = append(list, s)
		}
	}

	return list
}

// A machine is what is true of a node, and what the leader knows of its newest incarnation.
type machine struct {
	running  bool
	restarts int
	wiped    bool // it has lost what it stored
	givenUp  bool // an operator has abandoned it, under any leader

	expired, heard, surveyed          bool
	checkpointed, reserved, abandoned bool
}

// facts is the state of a world, apart from its table.
type facts struct {
	owner, partner machine

	formerMirror bool
	waited       bool
}

type world struct {
	setup
	facts

	table     *ownership.Table
	first     segue.Incarnation // of the owner
	violation string
}

func newWorld(s setup) *world {
	w := &world{setup: s, table: ownership.New(), partner: machine{running: true, heard: true, surveyed: true}}
	w.apply(ownership.Genesis{Cluster: "c", ID: ownership.ClusterID{1}, Generation: 1, Shards: 1, Hash: ownership.ShardHash, Expect: 1})
	w.join(owner, s.storage)
	w.join(partner, s.partnerStorage)
	w.join(spare, s.spareStorage)
	w.first = w.inc(owner)
	w.apply(ownership.SetLevel{Level: ownership.LevelSuspend})
	w.apply(ownership.Place{Shards: []segue.ShardID{0}, Node: owner, Inc: w.first})

	open := func(id segue.SessionID, pair bool) {
		w.apply(ownership.Open{
			Session: id, From: owner, FromInc: w.first, To: partner, ToInc: w.inc(partner), Pair: pair,
			Shards: []ownership.ShardEpoch{{Epoch: w.shard().Epoch}},
		})
	}

	if s.role != "" {
		open(1, s.role != "target")
	}

	if s.mirrors() {
		w.apply(ownership.Commit{Session: 1, Shards: []ownership.Tally{{}}})
	}

	if s.role == "swap" {
		open(2, false)
	}

	return w
}

func (w *world) shard() *ownership.Shard                 { return &w.table.Shards[0] }
func (w *world) inc(node segue.NodeID) segue.Incarnation { return w.table.Members[node].Inc }
func (w *world) settled() bool                           { return w.shard().OwnerInc != w.first }

func (w *world) machine(node segue.NodeID) *machine {
	if node == owner {
		return &w.owner
	}

	return &w.partner
}

func (w *world) join(node segue.NodeID, storage ownership.Storage) {
	w.apply(ownership.Join{
		Node: node, Start: storage.Tag((w.table.Index + 1) << 3), Name: node.String(), Release: "1", MaxLevel: ownership.MaxLevel,
		Hosting: true, Durable: true,
	})
}

func (w *world) apply(cmd ownership.Command) {
	mirrored := w.table.Formed() && w.shard().Mirror.Session != 0
	w.table = w.table.Clone() // other worlds share it

	if r := w.table.Apply(w.table.Index+1, cmd); r.Err() != nil && !notes.Carries(cmd) {
		w.violation = fmt.Sprintf("%+v was refused: %v", cmd, r.Err())
	}

	// The state machine's own tests cover this rule.
	_, unserved := notes.Unserved.WrittenBy(cmd)

	switch {
	case mirrored && w.shard().Mirror.Session == 0, unserved:
		w.formerMirror = !w.table.Serves(owner, w.first)
	case cmd.Type() == ownership.TypeResume:
		w.formerMirror = false
	}

	w.table.FormerMirrors = nil
	if w.formerMirror {
		w.table.FormerMirrors = map[segue.ShardID]ownership.FormerMirror{0: {Node: partner, OwnerInc: w.first}}
	}
}

// end does what a leader does before it fences a node or admits its next start.
func (w *world) end(node segue.NodeID) {
	known := w.evidence().Members[node]

	if !w.oldLeader && !w.table.Members[node].Fenced {
		for _, cmd := range succession.Aborts(w.table, node, &known) {
			w.apply(cmd)
		}
	}
}

func (w *world) ownerHasCopy() bool {
	return !w.owner.wiped && (w.storage != ownership.StorageNone || w.checkpoint)
}

// partnerHasCopy reports whether the partner has saved a mirror's copy. The owner has written nothing since.
func (w *world) partnerHasCopy() bool {
	stored := w.storage == ownership.StorageLocal && w.partnerStorage == ownership.StorageLocal

	return w.mirrors() && (stored || w.saves) && !w.partner.wiped
}

// checkpointed reports whether the newest incarnation of a node has stopped with a checkpoint.
func (w *world) checkpointed(node segue.NodeID) bool {
	return w.machine(node).restarts == 0 && ((node == owner && w.checkpoint) || (node == partner && w.saves))
}

// standing describes the copy of a restarted node.
func (w *world) standing(node segue.NodeID) map[segue.ShardID]coverage.Standing {
	standing := coverage.Standing{Position: coverage.Position{Epoch: 1, Writes: 2}, Final: w.storage == ownership.StorageNone}
	if node == owner && w.outdated {
		standing = coverage.Standing{Position: coverage.Position{Epoch: 1, Writes: 1}, Doubtful: true, Lacking: true}
	}

	return map[segue.ShardID]coverage.Standing{0: standing}
}

func (w *world) evidence() *succession.Evidence {
	shard := succession.Shard{Storage: w.storage, Unused: w.unused}
	if !w.unused {
		shard.Processes = processes
	}

	if w.waited {
		shard.Orphaned = releaseWait
	}

	if w.formerMirror {
		shard.FormerMirror = partner
	}

	ev := &succession.Evidence{
		Members: map[segue.NodeID]succession.Member{spare: {Leased: true, Heard: true}},
		Shards:  map[segue.ShardID]succession.Shard{0: shard}, ReleaseWait: releaseWait,
	}

	for _, node := range []segue.NodeID{owner, partner} {
		m := w.machine(node)
		known := succession.Member{
			Leased: m.running && m.heard, Heard: m.heard, Checkpointed: m.checkpointed, Reserved: m.reserved, Abandoned: m.abandoned,
			Lapsed: !m.running || !m.heard,
		}

		switch {
		case !m.heard:
		case !m.surveyed:
			known.Offer.Inc = succession.Unknown
		case node == owner && w.ownerHasCopy():
			known.Offer = succession.Offer{Inc: w.first, Shards: []segue.ShardID{0}, Standings: w.standing(node)}
		case node == partner && w.partnerHasCopy() && w.formerMirror && m.restarts > 0:
			known.Offer.Standings = w.standing(node)
		}

		if m.expired {
			known.Expired = "silent"
		}

		ev.Members[node] = known
	}

	return ev
}

// decide carries out the first command of a decision: the leader may change after any.
func (w *world) decide() {
	d := succession.Decide(w.table, w.evidence())
	for _, node := range d.Reserved {
		w.machine(node).reserved = true
	}

	cmds := slices.Concat(d.Fences, d.Transfers)
	if len(cmds) == 0 {
		return
	}

	switch cmd := cmds[0].(type) {
	case ownership.Fence:
		w.end(cmd.Node)
	case ownership.Recover:
		w.check(cmd.To, w.shard().Mirror.Session != 0, cmd.Known)
	case ownership.Reassign:
		w.check(cmd.To, (cmd.To == owner && w.ownerHasCopy()) || (cmd.To == partner && w.partnerHasCopy()), cmd.Lost)

		if cmd.To == owner && w.outdated && w.partnerHasCopy() && !w.partner.givenUp {
			w.violation = "an outdated copy was preferred to that of the former mirror"
		}
	}

	w.apply(cmds[0])
}

// check judges a change of owner. An heir reports its losses against the count that it is given.
func (w *world) check(to segue.NodeID, complete bool, count uint64) {
	shares := func(node segue.NodeID) bool {
		m := w.table.Members[node]

		return w.storage == ownership.StorageShared && m.Storage == ownership.StorageShared && !m.Fenced && !m.Draining
	}

	switch {
	case complete || shares(to) || w.unused:
	case w.ownerHasCopy() && !w.owner.givenUp:
		w.violation = "the shard lost state although its owner may return with it"
	case w.partnerHasCopy() && !w.partner.givenUp:
		w.violation = "the shard lost state although its former mirror has it"
	case shares(partner) || shares(spare):
		w.violation = "the shard lost state although a node can read it from the database"
	case count != processes:
		w.violation = "the shard lost state without a record"
	}
}

func (w *world) restart(node segue.NodeID, wiped bool) {
	m := w.machine(node)
	if m.running {
		return
	}

	wiped = wiped && (node == partner || w.ownerHasCopy())
	m.checkpointed = m.checkpointed || (w.checkpointed(node) && !wiped)

	for _, absent := range succession.MirroredOwners(w.table, node, m.checkpointed) {
		w.apply(ownership.Suspend{Node: absent.Node, Inc: absent.Inc})
	}

	w.end(node)
	w.join(node, w.table.Members[node].Storage)
	*m = machine{running: true, restarts: m.restarts + 1, wiped: m.wiped || wiped, givenUp: m.givenUp}
}

// hear renews a lease. The second renewal after a start has the node's offer.
func (w *world) hear(node segue.NodeID) {
	if m := w.machine(node); m.running {
		m.heard, m.surveyed = true, m.heard
	}
}

func (w *world) expire(node segue.NodeID) {
	if m := w.machine(node); !m.running {
		m.expired = true
		m.checkpointed = w.checkpointed(node) // gossip has reported the checkpoint by the time of the expiry
	}
}

func (w *world) abandon(node segue.NodeID) {
	m := w.machine(node)
	if m.running {
		return
	}

	m.expired = true
	m.abandoned = true
	m.givenUp = true

	if w.table.Awaited(node) {
		w.apply(w.table.Abandon(node, "")[0])
	}
}

type event struct {
	name string
	do   func(*world)
}

func events(s setup) []event {
	list := []event{
		{"decide", (*world).decide},
		{"the owner is forced to leave", func(w *world) { w.abandon(owner) }},
		{"time passes", func(w *world) { w.waited = true }},
		{"suspend", func(w *world) {
			if w.table.Serves(owner, w.first) {
				w.apply(ownership.Suspend{Node: owner, Inc: w.first})
			}
		}},
		{"new leader", func(w *world) {
			for _, m := range []*machine{&w.owner, &w.partner} {
				*m = machine{running: m.running, restarts: m.restarts, wiped: m.wiped, givenUp: m.givenUp}
			}

			w.waited = false
		}},
	}

	if s.saves && !s.checkpoint {
		list = append(list, event{"the partner is forced to leave", func(w *world) { w.abandon(partner) }})
	}

	for _, node := range []segue.NodeID{owner, partner} {
		name, restarts := "owner", maxRestarts
		if node == partner {
			name, restarts = "partner", 1
		}

		if node == partner && s.role == "" {
			continue
		}

		list = append(list,
			event{name + " crashes", func(w *world) {
				m := w.machine(node)
				m.running = m.running && m.restarts >= restarts
			}},
			event{name + " expires", func(w *world) { w.expire(node) }},
			event{name + " restarts", func(w *world) { w.restart(node, false) }},
			event{name + " restarts empty", func(w *world) {
				if (node == owner && s.storage != ownership.StorageShared) || s.partnerStorage == ownership.StorageLocal || s.saves {
					w.restart(node, true)
				}
			}},
			event{name + " is heard", func(w *world) { w.hear(node) }})
	}

	return list
}

// A state identifies a world regardless of log indexes.
type state struct {
	facts

	flags           [2][3]bool
	session, mirror bool
}

func (w *world) state() state {
	s := state{facts: w.facts, session: w.shard().Session.ID != 0, mirror: w.shard().Mirror.Session != 0}

	for i, node := range []segue.NodeID{owner, partner} {
		m := w.table.Members[node]
		s.flags[i] = [3]bool{m.Fenced, m.Draining, m.Suspended}
	}

	return s
}

func (w *world) clone() *world {
	c := *w

	return &c
}

// recovers reports whether the shard gets an owner once the nodes are back. A session that was
// not aborted, by a leader of an older version or after force-leave, ends when its target restarts.
func (w *world) recovers() bool {
	w.partner.running = w.partner.running && !w.oldLeader && !w.owner.givenUp
	w.waited = true

	for _, node := range []segue.NodeID{owner, partner} {
		w.restart(node, false)
		w.hear(node)
		w.hear(node)
	}

	w.decide()

	return w.settled()
}
