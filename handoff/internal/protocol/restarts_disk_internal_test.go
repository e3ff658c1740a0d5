package protocol

import (
	"cmp"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/testdata/leader"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/file/checkpoint"
	"github.com/segue-cluster/segue/internal/shard/coverage"
)

// A siteStore is a store with the keys that the node's writer adds.
type siteStore struct {
	disk

	position coverage.Position
	auditor  segue.Incarnation // the last incarnation that completed or checked the shard
	behind   segue.Incarnation // the log has a later commit of this incarnation than the store
}

func (s *site) disk(x int) *siteStore {
	if s.plan.storage == ownership.StorageShared {
		x = 0
	}

	return &s.disks[x]
}

func (s *site) store(x int, writes []Write) {
	d := s.disk(x)

	for i := range writes {
		w := &writes[i]

		if w.Discards && s.plan.bug != bugProcessUnproven {
			s.proveDeletion(x, w)
		}

		switch w.Op { //nolint:exhaustive // the others concern only the disk
		case WriteLoad:
			s.nodes[x].loads = append(slices.Clip(s.nodes[x].loads), *w)
		case WriteClear:
			s.proveDeletion(x, w)
			d.position, d.auditor = coverage.Position{}, 0
		case WriteComplete:
			d.auditor = s.nodes[x].self.Inc

			fallthrough
		case WriteSnapshot, WriteUpdate, WriteDelete:
			if w.Shard == 0 && w.Position.Known() && s.plan.storage == ownership.StorageLocal {
				d.position = w.Position
			}
		}

		d.apply(w)
	}
}

// mirroredBy returns the incarnation of a node that is the former mirror of an owner, or 0.
func (s *site) mirroredBy(x int, id segue.ShardID, owner segue.Incarnation) segue.Incarnation {
	if former := s.log.FormerMirror; id == 0 && former.Node == nodeID(x) && former.OwnerInc == owner {
		return former.Inc
	}

	return 0
}

// offerStored describes the shards that a restarted node can resume from its store.
func (s *site) offerStored(x int, offer *leader.Offer) {
	d := s.disk(x)
	stored := [maxShards]bool{d.marker == MarkerComplete, len(d.chains[1]) > 0}

	for id, row := range s.log.Table.All() {
		writer := s.mirroredBy(x, id, row.OwnerInc)

		switch {
		case !stored[id]:
			continue
		case row.Owner == nodeID(x) && row.OwnerInc != s.nodes[x].self.Inc:
			writer = row.OwnerInc
			offerOwned(offer, writer, id)
		}

		if id == 0 && writer != 0 && s.plan.storage == ownership.StorageLocal {
			lacking := d.behind == writer
			offer.Standings = map[segue.ShardID]coverage.Standing{0: {Position: d.position, Doubtful: lacking, Lacking: lacking}}
		}
	}
}

func (s *site) finishLoad(x int) {
	n, d := &s.nodes[x], s.disk(x)
	load := n.loads[0]
	n.loads = n.loads[1:]
	whole := load.Process == segue.Address{}

	current := load.From.Node == nodeID(x)
	if whole {
		current = d.marker == MarkerComplete && (current || s.mirroredBy(x, 0, load.From.Inc) != 0)
	}

	current = current || s.plan.storage == ownership.StorageShared
	if !current {
		s.discard(x, &load)
	}

	l := Loaded{Turn: load.Turn, Marker: d.marker, Skipped: load.Keep}
	if current {
		l.Coverage = d.coverageFor(load.Process)
	}

	behind := current && d.behind != 0 && (d.behind == d.auditor || d.behind == load.From.Inc)
	if current && whole {
		l.Coverage.Position = d.position

		if !behind {
			d.auditor = n.self.Inc
		}
	}

	for i, addr := range worldKinds {
		if cmp.Or(load.Process, addr) != addr || slices.Contains(load.Keep, addr) {
			continue
		}

		l.Rewound = behind || (s.rewound && addr == victim)

		if len(d.chains[i]) > 0 {
			l.Processes = append(l.Processes, d.stored(i))
		}
	}

	s.on(x, n.shardOf(load.Process), func(r *Replica, at Moment, out *Effects) { r.Loaded(load.Process, &l, at, out) })
}

// discard deletes a stale copy that is in the way of a load.
func (s *site) discard(x int, load *Write) {
	proof := s.proveDeletion(x, load)

	if load.Process == (segue.Address{}) {
		s.store(x, []Write{{Op: WriteClear, Keep: load.Keep, Proof: proof}})
	} else {
		s.disk(x).apply(&Write{Op: WriteDelete, Process: load.Process})
	}
}

func (d *disk) stored(i int) Stored {
	var c record.Chain

	for _, entry := range d.chains[i] {
		if err := c.Add(entry, &worldLimits); err != nil {
			return Stored{Process: worldKinds[i], Trim: true}
		}
	}

	stored := Stored{Process: worldKinds[i], Trim: true}
	if len(c.Records) > 0 {
		stored.Record = opened(c.Records[0])
		stored.Ended = stored.Record.Opened.Codec == record.CodecNone
	}

	return stored
}

// dropSaved removes the victim from the store and the checkpoints of a node.
func (s *site) dropSaved(x int) {
	s.damageAll()
	s.disk(x).chains[1] = nil

	for f := range s.dirs[x].edit() {
		f.shards = maps.Clone(f.shards)

		for id, shard := range f.shards {
			shard.Processes = slices.DeleteFunc(slices.Clone(shard.Processes), func(p checkpoint.Process) bool { return p.Address == victim.String() })
			f.shards[id] = shard
		}
	}
}

// rewind takes the victim back to its first version in the shared store.
func (s *site) rewind() {
	s.damageAll()
	s.rewound = true
	s.disks[0].chains[1] = [][]byte{record.EncodeEntry(new(sealedAs(1, true, false)), 1, 0, nil, 0)}
}

// emptyDisk erases a node's disk, so that the node never returns. The first time, a new node joins in its place.
func (s *site) emptyDisk(x int) {
	s.nodes[x].gone = true
	s.disks[x], s.dirs[x] = siteStore{}, siteDir{}
	s.assessDamage()

	if s.nodes[newNode].self.Inc == 0 {
		s.join(newNode)
	}
}

// restorable reports whether a node can return with its snapshot. After a restart, its peers would refuse that
// directory, which then counts as an empty one.
func (s *site) restorable(x int) bool {
	return x < nodeC && s.nodes[x].self == peer(x) && s.disks[x].behind == 0
}

// restoreDisk replaces the data directory of a node by its snapshot. The log has a later commit of the store.
func (s *site) restoreDisk(x int) {
	s.disks[x], s.dirs[x] = s.snapshots[x], siteDir{}
	s.disks[x].behind = s.nodes[x].self.Inc
	s.assessDamage()
}
