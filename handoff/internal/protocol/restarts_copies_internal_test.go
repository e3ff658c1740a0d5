package protocol

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/disposal"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// This file models the disposal of copies, and tracks which copies really have the acknowledged writes.

// versions has the version of each process in a copy, or 0.
type versions [maxProcesses]uint64

// A keptCopy is a retained copy, or a used checkpoint that is not listed yet.
type keptCopy struct {
	disposal.Copy

	vers versions
}

func versionsOf(r *Replica) (vers versions) {
	for i, addr := range worldKinds {
		if p := r.procs[addr]; p != nil && p.exists {
			vers[i] = p.ver
		}
	}

	return vers
}

func (d *disk) versions() (vers versions) {
	for i := range worldKinds {
		if r := d.stored(i).Record; r.Opened != nil && r.Opened.Codec == record.CodecMsgpack {
			vers[i] = r.Ver
		}
	}

	return vers
}

func (f *siteFile) versions() (vers versions) {
	for _, shard := range f.shards {
		for _, p := range savedOf(&shard).Processes {
			if i := slices.Index(worldKinds, p.Process); p.Record.Opened.Codec == record.CodecMsgpack {
				vers[i] = max(vers[i], p.Record.Ver)
			}
		}
	}

	return vers
}

// surrenderTo returns a [ReplicaConfig].Surrender that lists the copies without a proof.
func surrenderTo(list *[]keptCopy) func(*Replica, disposal.Evidence) disposal.Proof {
	return func(r *Replica, e disposal.Evidence) disposal.Proof {
		proof := disposal.Judge(e)
		if !proof.Valid() {
			*list = append(*list, keptCopy{e.Copy, versionsOf(r)})
		}

		return proof
	}
}

// retain lists copies for the operator.
func (s *site) retain(x int, copies ...keptCopy) {
	for _, c := range copies {
		c.Listed = s.log.Table.Index
		s.dirs[x].retained = append(slices.Clip(s.dirs[x].retained), c)
	}
}

// logged describes the shard's current copy from the ownership table alone.
func (s *site) logged() disposal.Successor {
	t := s.log.Table
	row, losses := &t.Shards[0], t.LossesOf(0)

	return disposal.Successor{
		Admitted: t.Serves(row.Owner, row.OwnerInc), Durable: s.plan.storage != ownership.StorageNone,
		Lossy: losses.Unaccepted, Accepted: losses.Accepted,
	}
}

// confirmed is like [site.logged], but also asks the owners of the shard and of the quarantined victim whether they are admitted.
func (s *site) confirmed() disposal.Successor {
	next := s.logged()
	if s.plan.bug == bugNoProof {
		return disposal.Successor{Admitted: next.Admitted}
	}

	for id, row := range s.log.Table.All() {
		n := &s.nodes[indexOf(row.Owner)]
		next.Admitted = next.Admitted && n.moment().Lease && n.replicas[id].Admitted()
	}

	return next
}

// dispose runs after each step. Each running node deletes the copies for which it has a proof, as early as it can.
func (s *site) dispose() {
	for x := range s.nodes {
		n, d := &s.nodes[x], &s.dirs[x]
		if n.down || len(d.files)+len(d.retained) == 0 {
			continue
		}

		kept := slices.Clone(d.retained)

		d.files = slices.DeleteFunc(slices.Clone(d.files), func(f siteFile) bool {
			used := len(f.pending) == 0 && !n.restoring
			if used {
				kept = append(kept, keptCopy{disposal.Copy{Since: f.since}, f.versions()})
			}

			return used
		})
		if len(d.files) == 0 {
			d.attempts = nil
		}

		next := s.confirmed()
		d.retained = nil

		for _, c := range kept {
			if c.Listed != 0 {
				c.Listed = max(c.Listed, uint64(n.self.Inc))
			} else if next.Lacks(c.Copy) {
				c.Listed = s.log.Table.Index
			}

			if c.vers != (versions{}) && !disposal.Judge(disposal.Evidence{Copy: c.Copy, Successor: next}).Valid() {
				d.retained = append(d.retained, c)
			}
		}
	}
}

// hasLeftover reports whether a node may clear the stored copy of a shard in which it has no role.
func (s *site) hasLeftover(x int) bool {
	r := s.nodes[x].replicas[0]
	if s.plan.storage != ownership.StorageLocal || s.disks[x].marker == MarkerAbsent || r.role != Idle {
		return false
	}

	next := s.logged()

	return s.log.Table.Shards[0].Owner != nodeID(x) && next.Admitted && (next.Lossy || s.confirmed().Admitted)
}

// proveDeletion returns the proof for a write that deletes a stored copy, and retains that copy if necessary.
func (s *site) proveDeletion(x int, w *Write) disposal.Proof {
	d := s.disk(x)
	if w.Proof.Valid() || s.plan.storage == ownership.StorageShared {
		return w.Proof
	}

	c := keptCopy{disposal.Copy{Durable: d.marker == MarkerComplete, Since: uint64(d.auditor)}, d.versions()}
	if w.Process == victim {
		c.vers[0] = 0
	}

	c.Empty = c.vers == versions{}

	next := s.logged()
	next.Admitted = next.Admitted && (w.Op != WriteLoad || next.Lacks(c.Copy))

	if !disposal.Judge(disposal.Evidence{Copy: c.Copy, Successor: next}).Valid() {
		s.retain(x, c)
	}

	return disposal.Judge(disposal.Evidence{Copy: disposal.Copy{Empty: true}})
}

// followWitness updates the witness after an entry.
func (s *site) followWitness(cmd ownership.Command, before *ownership.Table) {
	if before == nil || before.Shards[0].Owner.IsZero() {
		return
	}

	was, row := &before.Shards[0], &s.log.Table.Shards[0]
	owner := &s.nodes[indexOf(row.Owner)]
	mayWrite := owner.self.Inc == row.OwnerInc && !owner.down && !owner.withdrawn
	ended := cmd.Type() == ownership.TypeJoin || cmd.Type() == ownership.TypeFence

	switch {
	case row.Mirror.Session != 0:
		s.witness = view.Peer{Node: row.Mirror.Node, Inc: row.Mirror.Inc}
	case was.OwnerInc != row.OwnerInc && owner.told && !owner.down && cmd.Type() == ownership.TypeRecover:
		s.witness = view.Peer{Node: was.Owner, Inc: was.OwnerInc} // the leader knows that the new owner never writes
	case was.OwnerInc != row.OwnerInc, was.LastSession != row.LastSession, was.Mirror.Session != 0 && (mayWrite || !ended):
		s.witness = view.Peer{}
	}
}

// proposed reports whether a command of one of the types is on its way to the log.
func (s *site) proposed(types ...ownership.Type) bool {
	return slices.ContainsFunc(s.proposals, func(cmd ownership.Command) bool { return slices.Contains(types, cmd.Type()) })
}

// holders returns the row of a process, and the nodes whose copies the log will go on to count as current.
func (s *site) holders(i int) (id segue.ShardID, nodes []segue.NodeID) {
	if worldKinds[i] == victim && s.apart() {
		id = victimShard
	}

	row := s.log.Table.At(id)
	if !s.proposed(ownership.TypeRecover) && (!row.Session.Moves() || !s.proposed(ownership.TypeCommit)) {
		nodes = append(nodes, row.Owner)
	}

	partial := worldKinds[i] == victim && (s.apart() || (s.log.FormerMirror.Partial && row.Mirror.Session == 0))
	dropped := row.Mirror.Session != 0 && s.proposed(ownership.TypeOutOfSync, ownership.TypeAbort)

	if s.witness.Inc != 0 && !partial && !dropped {
		nodes = append(nodes, s.witness.Node)
	}

	return id, nodes
}

// provable reports whether a node has the acknowledged version of a process in a copy that can be known to be current.
func (s *site) provable(i int) bool {
	id, nodes := s.holders(i)

	return slices.ContainsFunc(nodes, func(node segue.NodeID) bool {
		x := indexOf(node)
		d, files := s.disk(x), s.dirs[x].files

		file, _ := s.inherit(x, id)
		if node == s.witness.Node {
			file = slices.IndexFunc(files, func(f siteFile) bool { return f.inc == s.witness.Inc })
		}

		stored := (d.marker == MarkerComplete || id != 0) && (d.behind == 0 || d.behind != d.auditor) && d.versions()[i] >= s.acked[i]

		return !s.nodes[x].abandoned && (stored || s.inMemory(x, i) || (file >= 0 && files[file].versions()[i] >= s.acked[i]))
	})
}

func (s *site) inMemory(x, i int) bool {
	n := &s.nodes[x]

	return !n.down && versionsOf(n.replicas[n.shardOf(worldKinds[i])])[i] >= s.acked[i]
}

// exists reports whether any copy has the acknowledged version of a process. If only is not nil, the copy of a node
// that has a role in the shard counts only if that node is listed.
func (s *site) exists(i int, only *[]segue.NodeID) bool {
	for x := range s.nodes {
		n, d := &s.nodes[x], &s.dirs[x]
		counts := only == nil || n.down || n.replicas[n.shardOf(worldKinds[i])].role == Idle || slices.Contains(*only, nodeID(x))

		if (counts && (s.inMemory(x, i) || s.disk(x).versions()[i] >= s.acked[i])) ||
			slices.ContainsFunc(d.files, func(f siteFile) bool { return f.versions()[i] >= s.acked[i] }) ||
			slices.ContainsFunc(d.retained, func(c keptCopy) bool { return c.vers[i] >= s.acked[i] }) {
			return true
		}
	}

	return false
}

// assessDamage runs after a fault that destroys or gives up copies, and updates doubted and destroyed. The target of an
// unfinished handoff, and a mirror that its owner has proposed to drop, do not count, because they delete their copies
// when that owner says so.
func (s *site) assessDamage() {
	for i := range worldKinds {
		_, holders := s.holders(i)
		s.doubted[i] = s.doubted[i] || !s.provable(i)
		s.destroyed[i] = s.destroyed[i] || !s.exists(i, &holders)
	}
}

// damageAll runs after a fault that changes a copy unnoticed.
func (s *site) damageAll() {
	for i := range worldKinds {
		s.doubted[i], s.destroyed[i] = true, true
	}
}
