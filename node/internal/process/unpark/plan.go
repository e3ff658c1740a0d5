package unpark

import (
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/node/internal/core/parking"
)

// A reader is a node that could take parked processes.
type reader struct {
	member    ownership.Member
	manifests []schema.Manifest
	// incompatible is true if some schema of the node rules out a normal handoff. The shard must then move as at a
	// stop, which parks the processes that the target cannot decode.
	incompatible bool
}

// reads counts the parked processes that r can decode.
func (r *reader) reads(formats map[parking.Format]int, owner segue.Incarnation) int {
	total := 0

	for f, n := range formats {
		if f.Unknown && r.member.Inc < owner {
			continue // the owner joined later and lacks the kind, so its release removes the kind on purpose
		}

		if slices.ContainsFunc(r.manifests, func(m schema.Manifest) bool { return f.ReadableBy(&m) }) {
			total += n
		}
	}

	return total
}

// An offer is an attempt to send a shard to a release.
type offer struct {
	shard   segue.ShardID
	release string
}

// offers holds, for each attempt, the newest node that the release had at the time.
type offers map[offer]segue.Incarnation

// A survey is the input of a plan.
type survey struct {
	table     *ownership.Table
	parked    parking.Census
	processes map[segue.ShardID]int // number of processes, parked or not
	readers   []reader              // newest first
}

// plan returns the commands that send parked processes to readers, and the offers they make.
func (s *survey) plan(past offers) ([]ownership.Command, offers) {
	var (
		moves = make(map[ownership.Cause][]ownership.Move)
		free  []segue.ShardID
		made  = offers{}
		load  = placement.LoadOf(s.table)
	)

	for _, id := range slices.Sorted(maps.Keys(s.parked)) {
		best := s.bestReader(id, past)
		if best == nil {
			continue
		}

		to, ok := load.Take(placement.Apart(s.table, s.table.At(id), s.equivalent(best, id)))
		if !ok {
			continue
		}

		cause := ownership.CauseOperator
		if best.incompatible {
			cause = ownership.CauseStop
		}

		moves[cause] = append(moves[cause], ownership.Move{Shard: id, To: to})
		made[offer{id, best.member.Release}] = best.member.Inc

		if s.table.At(id).Hold.Reason != "" {
			free = append(free, id)
		}
	}

	var cmds []ownership.Command
	for _, cause := range slices.Sorted(maps.Keys(moves)) {
		cmds = append(cmds, ownership.Assign{Moves: moves[cause], Cause: cause})
	}

	if len(free) > 0 {
		cmds = append(cmds, ownership.Unhold{Shards: free})
	}

	return cmds, made
}

// bestReader returns the untried reader that would serve most of a shard, or nil.
func (s *survey) bestReader(id segue.ShardID, past offers) *reader {
	row := s.table.At(id)
	if row.Session.ID != 0 || placement.Holder(row) != row.Owner {
		return nil
	}

	if s.table.Isolated(id) == nil && row.Hold.Reason != "" && row.Assigned.IsZero() {
		return nil // an operator pinned the shard to its owner
	}

	served := s.processes[id]
	for _, n := range s.parked[id] {
		served -= n
	}

	var (
		best *reader
		most int
	)

	for i := range s.readers {
		r := &s.readers[i]

		gain := r.reads(s.parked[id], row.OwnerInc)
		if r.incompatible && gain > 0 && r.member.Inc < row.OwnerInc {
			// An incompatible reader may park the processes that are served now. That counts against it only if it
			// joined before the owner.
			gain -= served
		}

		if gain > most && r.member.Inc > past[offer{id, r.member.Release}] {
			best, most = r, gain
		}
	}

	return best
}

// equivalent returns the nodes that would serve a shard as well as best.
func (s *survey) equivalent(best *reader, id segue.ShardID) []segue.NodeID {
	var hosts []segue.NodeID

	formats, owner := s.parked[id], s.table.At(id).OwnerInc

	for i := range s.readers {
		r := &s.readers[i]
		if r.member.Release == best.member.Release && r.incompatible == best.incompatible &&
			r.reads(formats, owner) == best.reads(formats, owner) {
			hosts = append(hosts, r.member.Node)
		}
	}

	return hosts
}
