package protocol

import (
	"crypto/sha256"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/internal/shard/byaddress"
)

// A packedBlock is a block that the target has converted and checked. It does not change.
type packedBlock struct {
	kind    string
	keys    []string
	members []packedMember
	data    []byte
	hash    segue.Digest // of the block as it was sent
	at      int64        // when it arrived
}

// A checkedBlock is a block that awaits the source's TAKE frame, which cuts its processes (members) over.
type checkedBlock struct {
	*packedBlock

	snapshots []snapshot      // by member; nil unless this node stores their states
	swap      bool            // this node is the mirror, so the block carries no states
	idle      []time.Duration // by member, in a swap
}

type packedMember struct {
	offset uint32 // in data
	size   uint32 // as it was sent; 0 if it was rejected

	// The decoded state, if the check needed it, and how long after its arrival the member must be unpacked, as
	// for a timer (0: no deadline).
	value any
	wake  time.Duration
}

// A packedRef locates a process that has been cut over to this node, but is still encoded in its block. It has no
// entry in the replica or the host until [Replica.find] unpacks it.
type packedRef struct {
	block *packedBlock
	index uint32
	disk  diskFlags
}

func (ref packedRef) member() frame.Member {
	m, _ := frame.NextMember(ref.block.data[ref.block.members[ref.index].offset:])

	return m
}

func (ref packedRef) wake() time.Duration { return ref.block.members[ref.index].wake }

// due reports whether the member must be unpacked now, because its wake time may come before the next periodic
// [Replica.Sweep]. The second interval allows for a late sweep.
func (ref packedRef) due(now int64) bool {
	return ref.wake() > 0 && ref.wake()-time.Duration(now-ref.block.at) <= 2*SweepInterval
}

// blockFromSource has the host check a block. A target that cannot keep processes packed
// rejects all of them.
func (r *Replica) blockFromSource(f *frame.Frame, out *Effects) {
	b := f.Block
	a := &Arrival{Shard: r.cfg.Shard, Block: b, session: f.Session, received: f.Record.Bytes}
	a.checked.packedBlock = &packedBlock{kind: b.Kind, keys: b.Keys, members: make([]packedMember, len(b.Keys)), at: f.Record.At}

	if b.Swap {
		r.checkCopies(a)
		r.Checked(a, out)

		return
	}

	if r.cfg.Unpack == nil || r.cfg.Apart || r.target.upToDate {
		a.checked.hash = sha256.Sum256(a.received)
		r.Checked(a, out)

		return
	}

	if r.cfg.Storage != nil && !r.shared() && r.cfg.Storage.Durability(b.Kind) != Volatile {
		a.checked.snapshots = make([]snapshot, len(b.Keys))
	}

	out.add(Effect{Kind: EffectCheck, Session: f.Session, Arrival: a})
}

// Checked reports the outcome of [EffectCheck].
func (r *Replica) Checked(a *Arrival, out *Effects) {
	if (!r.role.target() && !r.pairedMirror()) || r.session.ID != a.session {
		return
	}

	verdict := &frame.Block{ID: a.Block.ID}

	for i, m := range a.checked.members {
		if m.size == 0 {
			verdict.Except = append(verdict.Except, uint32(i))
		}
	}

	insert(&r.target.blocks, verdict.ID, a.checked)
	r.send(frame.Frame{Kind: frame.KindChecked, Block: verdict, Hash: a.checked.hash}, out)
}

// takeFromSource makes the members of a checked block execute here, or in a pairing mirrors them,
// except those that the source keeps.
func (r *Replica) takeFromSource(f *frame.Frame, at Moment, out *Effects) {
	b, ok := r.target.blocks[f.Block.ID]
	if !ok {
		return
	}

	delete(r.target.blocks, f.Block.ID)

	name := []byte(b.kind + "/")

	for i, key := range b.keys {
		size := b.members[i].size
		if size == 0 || slices.Contains(f.Block.Except, uint32(i)) {
			continue
		}

		if !b.swap {
			r.takeMember(b, i, at.Now)
			r.target.count(size, b.hash)
		} else if p := r.procs[segue.Address{Kind: b.kind, Key: key}]; p != nil {
			r.takeCopy(p, b.idle[i], at, out)
		}

		name = append(name[:len(b.kind)+1], key...)
		delete(r.target.roster, string(name))
	}

	r.acknowledge(frame.Frame{Kind: frame.KindTaken, Block: &frame.Block{ID: f.Block.ID}}, out)
}

// count adds a member to the totals of the processes received in this session.
func (t *target) count(size uint32, hash segue.Digest) {
	t.came = Tally{Processes: t.came.Processes + 1, Bytes: t.came.Bytes + uint64(size), Digest: t.came.Digest.Add(hash)}
}

// takeMember accepts member i of a block, and writes it to this node's store if necessary. The member stays packed
// unless it must be saved or woken soon, or this node is becoming its mirror, which needs an entry for each
// process.
func (r *Replica) takeMember(b checkedBlock, i int, now int64) {
	p := process{addr: segue.Address{Kind: b.kind, Key: b.keys[i]}, exists: true}
	ref := packedRef{block: b.packedBlock, index: uint32(i)}

	switch {
	case r.cfg.Storage == nil:
	case r.shared():
		r.inherit(&p)
	case b.snapshots == nil:
		r.persistExistence(&p)
	default:
		p.ver = ref.member().Ver
		r.persistMember(&p, b.snapshots[i])
	}

	ref.disk = p.disk
	r.census.Add(p.addr)

	if r.role == Mirroring || p.disk&dirty != 0 || ref.due(now) {
		r.expand(p.addr, packedProcess(ref))

		return
	}

	if r.dir.packed == nil {
		r.dir.packed = byaddress.Map[packedRef]{b.kind: make(map[string]packedRef, len(r.target.roster))}
	}

	r.dir.packed.Set(p.addr, ref)
	r.dir.repacked, r.dir.wakes = true, r.dir.wakes || ref.wake() > 0
}

func (r *Replica) persistMember(p *process, s snapshot) {
	r.writeProcess(p, Write{Op: WriteSnapshot, Ver: p.ver, Data: s.data, At: s.at})
}
