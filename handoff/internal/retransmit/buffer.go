package retransmit

import "sync"

// DefaultLimit is the number of unacknowledged bytes that are kept. It exceeds a connection's socket buffers,
// whose contents are lost when the connection breaks: a stream can resume only if all lost bytes are still kept.
const DefaultLimit = 8 << 20

// Buffer holds the most recently sent bytes of a stream, which the peer may still lack. Positions are byte offsets
// from the start of the stream.
type Buffer struct {
	Limit      uint64 // bytes that are kept
	First, End uint64 // positions of the first buffered byte, and one past the last
	blocks     []*Block
	base       uint64 // position of the first byte in blocks
}

// Block is a part of the memory of a buffer.
type Block [64 << 10]byte

// blocks recycles blocks, of which a busy stream uses many.
var blocks = sync.Pool{New: func() any { return new(Block) }}

// Add appends b, and drops the oldest bytes if they are too many.
func (t *Buffer) Add(b []byte) { t.AddUnsent(b, t.End+uint64(len(b))) }

// AddUnsent is like Add, but keeps the bytes from position unsent on even beyond the limit.
func (t *Buffer) AddUnsent(b []byte, unsent uint64) {
	for len(b) > 0 {
		at := t.End - t.base
		if at == uint64(len(t.blocks)*len(Block{})) {
			t.blocks = append(t.blocks, blocks.Get().(*Block))
		}

		n := copy(t.blocks[len(t.blocks)-1][at%uint64(len(Block{})):], b)
		t.End += uint64(n)
		b = b[n:]
	}

	if t.End-t.First > t.Limit {
		t.Discard(min(t.End-t.Limit, unsent))
	}
}

// Discard drops what is before a position.
func (t *Buffer) Discard(to uint64) {
	t.First = max(t.First, to)

	drop := int((t.First - t.base) / uint64(len(Block{})))
	if t.First == t.End {
		drop = len(t.blocks) // an idle stream should hold no memory
	}

	for _, p := range t.blocks[:drop] {
		blocks.Put(p)
	}

	clear(t.blocks[:drop])
	t.blocks = t.blocks[drop:]

	t.base += uint64(drop * len(Block{}))
	if len(t.blocks) == 0 {
		t.blocks, t.base = t.blocks[:0], t.End
	}
}

// Has reports whether the bytes from a position on can be repeated without a gap.
func (t *Buffer) Has(position uint64) bool { return t.First <= position && position <= t.End }

// From returns the bytes from a buffered position to the end of its block, or nil at End. They are valid until
// that block is discarded.
func (t *Buffer) From(position uint64) []byte {
	if position == t.End {
		return nil
	}

	size := uint64(len(Block{}))
	i := (position - t.base) / size
	last := min(t.End-t.base-i*size, size)

	return t.blocks[i][(position-t.base)%size : last]
}
