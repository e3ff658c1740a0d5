package image

import (
	"crypto/sha256"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/wire"
)

// memoRatio estimates the size of a [schema.Memo], the cached results of converting a state to an older version,
// as a multiple of the record's size.
const memoRatio = 5

// PatchBudget returns how many bytes a node may spend on each [cache], given its memory limit, which is 0 for none.
func PatchBudget(limit uint64) int64 {
	const most, share = 128 << 20, 16
	if limit == 0 {
		return most
	}

	return int64(min(most, limit/share))
}

// A base is what the next patch of a process builds on.
type base struct {
	link   segue.SessionID // the session on whose stream the record was sent
	record handoff.Sealed  // whole
	memo   schema.Memo
}

// A Patch is the outcome of a turn for a peer.
type Patch struct {
	Record handoff.Sealed // a patch, or the whole record
	Whole  handoff.Sealed // without a hash; set if Record is a patch and the caller asked for it
}

// EncodePatch is like [Codec.EncodeDelta], for a state without containers. The peer must receive the results of
// all calls with the same session, link, in order. The result is a whole record if the state is small or very
// large, if the peer applies no patches, or if there is no memory for a base.
func (x *Codec) EncodePatch(c *Content, to Audience, link segue.SessionID, env Envelope, wantWhole bool) (Patch, error) {
	last := x.bases.take(c.Addr)
	if last != nil {
		env.memo = &last.value.memo
	}

	env.unhashed = true

	whole, err := x.seal(c, to, &env, nil)
	if err != nil {
		return Patch{}, err
	}

	if !patchable(to, whole) {
		return wholePatch(whole), nil
	}

	if last == nil {
		last = &cached[base]{}
	}

	b := &last.value
	whole.At = x.Now()
	previous := b.record.Bytes

	defer handoff.FreeRecord(previous)

	if b.link != link || b.record.Ver != whole.Ver-1 || last.expired(whole.At) {
		previous = nil
	}

	memo := b.memo.Size()
	if memo == 0 && c.kind != nil && to.Version(c.kind.State) < c.kind.State.Head() { // the next turn will fill the memo
		memo = memoRatio * len(whole.Bytes)
	}

	b.link = link
	b.record = whole
	last.at, last.bytes = whole.At, int64(cap(whole.Bytes)+memo)
	if x.PatchBudget == nil || !x.bases.reserve(last, x.PatchBudget()) {
		return wholePatch(whole), nil
	}

	defer x.bases.put(c.Addr, last)

	p := Patch{Record: whole.PatchOn(previous)}
	if wantWhole {
		p.Whole = whole.Clone()
	}

	return p, nil
}

// patchable reports whether a record may reach a peer as a patch.
func patchable(to Audience, whole handoff.Sealed) bool {
	size := len(whole.Bytes)

	return to.node != (segue.NodeID{}) && size >= handoff.MinPatched && size <= wire.MaxRecord && whole.Ver >= 2
}

func wholePatch(s handoff.Sealed) Patch {
	s.Hash = sha256.Sum256(s.Bytes)

	return Patch{Record: s}
}
