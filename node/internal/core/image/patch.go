package image

import (
	"crypto/sha256"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/wire"
)

// memoRatio estimates the size of a [schema.Memo], the cached results of converting a state to an older version,
// as a multiple of the record's size.
const memoRatio = 5

// PatchBudget returns how many bytes a node may spend on [bases], given its memory limit, which is 0 for none.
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
	record handoff.Sealed  // whole; At is when it was made
	memo   schema.Memo
	bytes  int64 // memory used by record and memo
}

// bases holds the bases of recently written processes, within a budget. None is evicted before it
// expires, so that a scan of many processes does not displace the busy ones.
type bases struct {
	bytes atomic.Int64

	mu    sync.Mutex // guards the fields below
	all   map[segue.Address]*base
	swept int64
}

// take removes the base of a process. It returns nil if there is none.
func (s *bases) take(addr segue.Address) *base {
	if s.bytes.Load() == 0 {
		return nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	return s.remove(addr)
}

// clone returns a copy of the record that was last sent on a link, or nil unless that has the given version.
func (s *bases) clone(addr segue.Address, link segue.SessionID, ver uint64) []byte {
	if s.bytes.Load() == 0 {
		return nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	if b := s.all[addr]; b != nil && b.link == link && b.record.Ver == ver {
		return b.record.Clone().Bytes
	}

	return nil
}

func (s *bases) remove(addr segue.Address) *base {
	b := s.all[addr]
	if b != nil {
		delete(s.all, addr)
		s.bytes.Add(-b.bytes)
	}

	return b
}

// reserve counts the memory of a base that is to be put, and reports false if it exceeds the budget.
func (s *bases) reserve(b *base, budget int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	if now := b.record.At; now-s.swept > int64(time.Second) {
		s.expire(now)
	}

	fits := s.bytes.Load()+b.bytes <= budget
	if fits {
		s.bytes.Add(b.bytes)
	}

	return fits
}

func (s *bases) put(addr segue.Address, b *base) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.all == nil {
		s.all = map[segue.Address]*base{}
	}

	s.remove(addr) // a turn whose process was dropped meanwhile may have left a base
	s.all[addr] = b
}

func (s *bases) sweep(now int64) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.expire(now)
}

func (s *bases) expire(now int64) {
	s.swept = now

	for addr, b := range s.all {
		if b.expired(now) {
			s.remove(addr)
		}
	}
}

func (b *base) expired(now int64) bool { return now-b.record.At > int64(handoff.PatchWindow) }

// A Patch is the outcome of a turn for a peer.
type Patch struct {
	Record handoff.Sealed // a patch, or the whole record
	Whole  handoff.Sealed // without a hash; set if Record is a patch and the caller asked for it
}

// EncodePatch is like [Codec.EncodeDelta], for a state without containers. The peer must receive the results of
// all calls with the same session, link, in order. The result is a whole record if the state is small or very
// large, if the peer applies no patches, or if there is no memory for a base.
func (x *Codec) EncodePatch(c *Content, to Audience, link segue.SessionID, env Envelope, wantWhole bool) (Patch, error) {
	b := x.bases.take(c.Addr)
	if b != nil {
		env.memo = &b.memo
	}

	env.unhashed = true

	whole, err := x.seal(c, to, &env, nil)
	if err != nil {
		return Patch{}, err
	}

	if !patchable(to, whole) {
		return wholePatch(whole), nil
	}

	if b == nil {
		b = &base{}
	}

	whole.At = x.Now()
	previous := b.record.Bytes

	defer handoff.FreeRecord(previous)

	if b.link != link || b.record.Ver != whole.Ver-1 || b.expired(whole.At) {
		previous = nil
	}

	memo := b.memo.Size()
	if memo == 0 && c.kind != nil && to.Version(c.kind.State) < c.kind.State.Head() { // the next turn will fill the memo
		memo = memoRatio * len(whole.Bytes)
	}

	b.link = link
	b.record = whole
	b.bytes = int64(cap(whole.Bytes) + memo)
	if x.PatchBudget == nil || !x.bases.reserve(b, x.PatchBudget()) {
		return wholePatch(whole), nil
	}

	defer x.bases.put(c.Addr, b)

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
