package protocol

import (
	"crypto/sha256"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/frame"
	"github.com/segue-cluster/segue/internal/byaddress"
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

type packedMember struct {
	offset uint32 // in data
	size   uint32 // as it was sent; 0 if it was rejected
	value  any    // see [frame.Contents].Value
}

// A packedRef locates a process that executes here, but has no entry in the replica or the
// host until [Replica.find] needs one.
type packedRef struct {
	block *packedBlock
	index uint32
}

func (ref packedRef) member() frame.Member {
	at := ref.block.members[ref.index]
	m, _ := frame.NextMember(ref.block.data[at.offset:])
	m.Value = at.value

	return m
}

// blockFromSource has the host check a block. A target that cannot keep processes packed
// rejects all of them.
func (r *Replica) blockFromSource(f *frame.Frame, out *Effects) {
	b := f.Block
	a := &Arrival{
		Shard: r.cfg.Shard, Block: b, session: f.Session, received: f.Record.Bytes,
		checked: packedBlock{kind: b.Kind, keys: b.Keys, members: make([]packedMember, len(b.Keys)), at: f.Record.At},
	}

	if r.cfg.Unpack != nil && r.cfg.Storage == nil && !r.cfg.Apart && !r.target.upToDate && r.role.target() {
		out.add(Effect{Kind: EffectCheck, Session: f.Session, Arrival: a})

		return
	}

	a.hash = sha256.Sum256(a.received)
	Checked(r, a, out)
}

// Checked reports the outcome of [EffectCheck].
func Checked(r *Replica, a *Arrival, out *Effects) {
	if !r.role.target() || r.session.ID != a.session {
		return
	}

	b, verdict := a.checked, &frame.Block{ID: a.Block.ID}
	b.hash = a.hash

	for i, m := range b.members {
		if m.size == 0 {
			verdict.Except = append(verdict.Except, uint32(i))
		}
	}

	insert(&r.target.blocks, verdict.ID, &b)
	r.send(frame.Frame{Kind: frame.KindChecked, Block: verdict, Hash: b.hash}, out)
}

// takeFromSource makes the members of a checked block execute here, except those that the
// source keeps.
func (r *Replica) takeFromSource(f *frame.Frame, out *Effects) {
	b := r.target.blocks[f.Block.ID]
	if b == nil {
		return
	}

	delete(r.target.blocks, f.Block.ID)

	if r.dir.packed == nil {
		r.dir.packed = byaddress.Map[packedRef]{b.kind: make(map[string]packedRef, len(r.target.roster))}
	}

	r.dir.repacked = true
	name := []byte(b.kind + "/")

	for i, key := range b.keys {
		size := b.members[i].size
		if size == 0 || slices.Contains(f.Block.Except, uint32(i)) {
			continue
		}

		r.dir.packed.Set(segue.Address{Kind: b.kind, Key: key}, packedRef{b, uint32(i)})
		r.target.came = Tally{Processes: r.target.came.Processes + 1, Bytes: r.target.came.Bytes + uint64(size), Digest: r.target.came.Digest.Add(b.hash)}

		name = append(name[:len(b.kind)+1], key...)
		delete(r.target.roster, string(name))
	}

	r.send(frame.Frame{Kind: frame.KindTaken, Block: &frame.Block{ID: f.Block.ID}}, out)
}
