package protocol

import (
	"cmp"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/checkpoint"
)

// cut writes the checkpoint of a node.
func (s *site) cut(x int) {
	n, file := &s.nodes[x], map[segue.ShardID]checkpoint.Shard{}

	for id := range segue.ShardID(maxShards) {
		if r := n.replicas[id]; id <= n.shardOf(victim) {
			if holds, _ := r.Holds(); holds {
				file[id] = s.keep(cloneReplica(r))
			}
		}

		if s.plan.bug == bugTornCheckpoint {
			s.commit(s.proposals...)
		}
	}

	maps.Copy(file, n.pending)

	if len(file) > 0 {
		n.file = file
	}
}

func (s *site) keep(r *Replica) checkpoint.Shard {
	shard := checkpoint.Shard{ID: r.cfg.Shard, Coverage: new(KeptCoverage(r))}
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

func (s *site) regroup(x int) {
	quarantined := map[segue.ShardID]segue.Address{}
	if len(s.log.States) > 1 {
		quarantined[victimShard] = victim
	}

	s.nodes[x].pending = maps.Clone(s.nodes[x].pending)
	checkpoint.Regroup(s.nodes[x].pending, 1, quarantined)
}

func (s *site) disk(x int) *disk {
	if s.plan.storage == ownership.StorageShared {
		x = 0
	}

	return &s.disks[x]
}

func (s *site) store(x int, writes []Write) {
	for i := range writes {
		w := &writes[i]
		s.disk(x).apply(w)

		if w.Op == WriteLoad {
			s.nodes[x].loads = append(slices.Clip(s.nodes[x].loads), *w)
		}
	}
}

// mirrored reports whether a node is the former mirror of an owner.
func (s *site) mirrored(x int, owner segue.Incarnation) bool {
	return s.log.FormerMirror.Node == nodeID(x) && s.log.FormerMirror.OwnerInc == owner
}

func (s *site) finishLoad(x int) {
	n, d := &s.nodes[x], s.disk(x)
	load := n.loads[0]
	n.loads = n.loads[1:]
	whole := load.Process == segue.Address{}

	current := s.plan.storage == ownership.StorageShared || load.From.Node == nodeID(x) || (whole && s.mirrored(x, load.From.Inc))
	if !current && whole {
		d.apply(&Write{Op: WriteClear, Keep: load.Keep})
	} else if !current {
		d.apply(&Write{Op: WriteDelete, Process: load.Process})
	}

	l := Loaded{Turn: load.Turn, Marker: d.marker, Skipped: load.Keep}
	if current {
		l.Coverage = d.coverageFor(load.Process)
	}

	for i, addr := range worldKinds {
		if cmp.Or(load.Process, addr) != addr || slices.Contains(load.Keep, addr) {
			continue
		}

		l.Rewound = s.rewound && addr == victim

		if len(d.chains[i]) > 0 {
			l.Processes = append(l.Processes, d.stored(i))
		}
	}

	s.on(x, n.shardOf(load.Process), func(r *Replica, at Moment, out *Effects) { r.Loaded(load.Process, &l, at, out) })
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

// dropSaved removes the victim from the store and the checkpoint of a node.
func (s *site) dropSaved(x int) {
	s.excused = true
	s.disk(x).chains[1] = nil

	n := &s.nodes[x]
	n.file = maps.Clone(n.file)

	for id, shard := range n.file {
		shard.Processes = slices.DeleteFunc(slices.Clone(shard.Processes), func(p checkpoint.Process) bool { return p.Address == victim.String() })
		n.file[id] = shard
	}
}

// rewind takes the victim back to its first version in the shared store.
func (s *site) rewind() {
	s.excused, s.rewound = true, true
	s.disks[0].chains[1] = [][]byte{record.EncodeEntry(new(sealedAs(1, true, false)), 1, 0, nil, 0)}
}
