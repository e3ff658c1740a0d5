package protocol

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/testdata/leader"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/file/checkpoint"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/shard/view"
)

// A siteDir is a data directory without its store. It models [checkpoint.Dir], which needs real files.
type siteDir struct {
	files    []siteFile          // not used yet, oldest first
	attempts []segue.Incarnation // the incarnations that have begun a restore and served nothing
	retained []keptCopy          // the retained copies and the used checkpoints
}

type siteFile struct {
	inc    segue.Incarnation
	shards map[segue.ShardID]checkpoint.Shard

	// These are in memory, and found again at each start.
	pending  map[segue.ShardID]checkpoint.Shard
	heirs    [maxShards]segue.Incarnation
	mirrored [maxShards]bool
	since    uint64
}

func (f *siteFile) holder(id segue.ShardID) segue.Incarnation { return cmp.Or(f.heirs[id], f.inc) }

func (f *siteFile) settle(id segue.ShardID) {
	f.pending = maps.Clone(f.pending)
	delete(f.pending, id)
}

// edit returns the files, which the caller may change.
func (d *siteDir) edit() iter.Seq[*siteFile] {
	d.files = slices.Clone(d.files)

	return func(yield func(*siteFile) bool) {
		for i := range d.files {
			if !yield(&d.files[i]) {
				return
			}
		}
	}
}

func (d *siteDir) pending() (all map[segue.ShardID]checkpoint.Shard) {
	for i := range d.files {
		if all == nil {
			all = map[segue.ShardID]checkpoint.Shard{}
		}

		maps.Copy(all, d.files[i].pending)
	}

	return all
}

// cut writes the checkpoint of a node.
func (s *site) cut(x int) {
	n, d := &s.nodes[x], &s.dirs[x]
	shards := map[segue.ShardID]checkpoint.Shard{}

	for id := range segue.ShardID(maxShards) {
		if r := n.replicas[id]; id <= n.shardOf(victim) {
			if holds, _ := r.Holds(); holds && (r.role != Mirroring || s.plan.bug != bugNoMirrors) {
				shards[id] = s.keep(cloneReplica(r))
			}
		}

		if s.plan.bug == bugTornCheckpoint {
			s.commit(s.proposals...)
		}
	}

	maps.Copy(shards, d.pending())

	if len(shards) > 0 {
		d.files = append(slices.Clip(d.files), siteFile{inc: n.self.Inc, shards: shards})
	}
}

func (s *site) keep(r *Replica) checkpoint.Shard {
	shard := checkpoint.Shard{ID: r.cfg.Shard, Coverage: new(r.KeptCoverage())}
	if s.plan.bug == bugNoRoster {
		shard.Coverage.Lacks = r.apartNames()
	}

	r.Keep(Moment{}, func(e *Effect) {
		p := checkpoint.Process{Address: e.Process.String(), Ver: e.Ver, Record: sealedAs(e.Ver, e.Exists, e.Lost).Bytes}
		shard.Processes = append(shard.Processes, p)
	})

	return shard
}

func savedOf(shard *checkpoint.Shard) *Saved {
	saved := &Saved{Coverage: shard.Stated()}

	for _, p := range shard.Processes {
		addr, _ := segue.ParseAddress(p.Address)
		saved.Processes = append(saved.Processes, Kept{Process: addr, Record: opened(record.Sealed{Ver: p.Ver, Bytes: p.Record})})
	}

	return saved
}

// beginRestore reads the checkpoints of a node that has joined, and lets it follow the log.
func (s *site) beginRestore(x int) {
	n, d := &s.nodes[x], &s.dirs[x]

	for f := range d.edit() {
		*f = siteFile{inc: f.inc, shards: f.shards, pending: f.shards, since: uint64(f.inc)}
	}

	s.regroup(x)

	for id := range d.pending() {
		if i, mirrored := s.inherit(x, id); i >= 0 {
			f := &d.files[i]
			f.heirs[id], f.mirrored[id] = s.log.Table.At(id).OwnerInc, mirrored
			f.since = uint64(n.self.Inc)
		}
	}

	n.restoring = len(d.files) > 0
	if n.restoring {
		d.attempts = append(slices.Clip(d.attempts), n.self.Inc)
	}

	if !s.apart() {
		s.resolve(x, victimShard, view.Peer{})
	}

	s.follow(x)
}

func (s *site) endRestore(x int) {
	d := &s.dirs[x]
	s.nodes[x].restoring, d.attempts = false, d.attempts[:len(d.attempts)-1]
}

// inherit returns the index of the file that is current for a shard, or -1, and whether it is a former mirror's.
func (s *site) inherit(x int, id segue.ShardID) (file int, mirrored bool) {
	d, row := &s.dirs[x], s.log.Table.At(id)
	if row == nil {
		return -1, false
	}

	for n, inc := range append([]segue.Incarnation{row.OwnerInc}, s.log.Owners[id]...) {
		if i := slices.IndexFunc(d.files, func(f siteFile) bool { return f.inc == inc || f.inc == s.mirroredBy(x, id, inc) }); i >= 0 {
			return i, n == 0 && d.files[i].inc != inc
		}

		if !slices.Contains(d.attempts, inc) {
			break
		}
	}

	return -1, false
}

func (s *site) regroup(x int) {
	var quarantined map[segue.ShardID]segue.Address
	if s.apart() {
		quarantined = map[segue.ShardID]segue.Address{victimShard: victim}
	}

	for f := range s.dirs[x].edit() {
		f.pending = maps.Clone(f.pending)
		checkpoint.Regroup(f.pending, 1, quarantined)
	}
}

func (s *site) dropStaleMirrors(x int) {
	for f := range s.dirs[x].edit() {
		if f.mirrored[0] && s.mirroredBy(x, 0, f.heirs[0]) != f.inc {
			f.settle(0)
		}
	}
}

// resolve settles the saved copies of a shard that has a new owner. If that is the node itself, it returns the newest.
func (s *site) resolve(x int, id segue.ShardID, owner view.Peer) (saved *Saved) {
	for f := range s.dirs[x].edit() {
		shard, pending := f.pending[id]
		if !pending || (owner.Inc == f.holder(id) && (owner.Node == nodeID(x) || f.mirrored[id])) {
			continue
		}

		f.settle(id)

		if owner == s.nodes[x].self {
			saved = savedOf(&shard)
		}
	}

	return saved
}

// offerSaved describes the shards that a restarted node can restore.
func (s *site) offerSaved(x int, offer *leader.Offer) {
	for i := range s.dirs[x].files {
		f := &s.dirs[x].files[i]

		for id, shard := range f.pending {
			if !f.mirrored[id] {
				offerOwned(offer, f.holder(id), id)
			}

			if offer.Standings == nil {
				offer.Standings = map[segue.ShardID]coverage.Standing{}
			}

			offer.Standings[id] = shard.Standing()
		}
	}
}

// offerOwned adds a shard to an offer. An offer lists only the shards of the oldest incarnation.
func offerOwned(offer *leader.Offer, inc segue.Incarnation, id segue.ShardID) {
	switch {
	case offer.Inc == inc:
		offer.Shards = append(offer.Shards, id)
	case offer.Inc == 0, inc < offer.Inc:
		offer.Inc, offer.Shards = inc, []segue.ShardID{id}
	}
}
