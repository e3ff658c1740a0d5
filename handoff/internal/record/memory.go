package record

import (
	"math/bits"
	"slices"
	"sync"

	"github.com/segue-cluster/segue/internal/wire"
)

// The buffers of records and chunks are pooled. Otherwise a move allocates the size of each
// process on both nodes, which costs more than the rest of the handoff.

// MaxSpare is the largest buffer that is pooled, in bytes.
const MaxSpare = 1 << 20

// maxSpareRecord is the largest record buffer that is pooled. It is higher because each write to a mirrored
// process replaces a whole record.
const maxSpareRecord = 4 << 20

// All drivers of a program share the pools.
var (
	spareChunks  sync.Pool
	spareHeads   sync.Pool
	spareRecords [24]sync.Pool
	openRecords  = sync.Pool{New: func() any { return new(Record) }}
)

// PieceMemory returns an empty buffer for a chunk.
func PieceMemory() []byte {
	return spare(&spareChunks)
}

// FreePiece recycles the buffer of a chunk that is no longer referenced.
func FreePiece(b []byte) {
	if cap(b) > 0 && cap(b) <= MaxSpare {
		keep(&spareChunks, b)
	}
}

// recordMemory returns an empty buffer with room for size bytes. Its capacity is at most twice that, since a
// mirror may keep the buffer for a long time.
func recordMemory(size int) []byte {
	if size <= maxSpareRecord {
		if b := spare(recordPool(size)); cap(b) >= size {
			return b
		}
	}

	// Unlike slices.Grow, make lets the scheduler preempt it while it zeroes a large buffer.
	if size > MaxSpare {
		return make([]byte, 0, size+size/32) // the record or its next version may be a little larger
	}

	return slices.Grow([]byte(nil), size)
}

// recordPool returns the pool for a size or capacity. A power of two shares its pool with the sizes below it, because
// the allocator rounds those up to it.
func recordPool(size int) *sync.Pool { return &spareRecords[bits.Len(uint(max(size-1, 0)))] }

// FreeRecord recycles the buffer of a record that is no longer referenced.
func FreeRecord(b []byte) {
	if cap(b) > 0 && cap(b) <= maxSpareRecord {
		keep(recordPool(cap(b)), b)
	}
}

// spare returns memory that is kept in a pool, nil if there is none.
func spare(in *sync.Pool) []byte {
	head, ok := in.Get().(*[]byte)
	if !ok {
		return nil
	}

	b := (*head)[:0]
	*head = nil
	spareHeads.Put(head)

	return b
}

func keep(in *sync.Pool, b []byte) {
	head, ok := spareHeads.Get().(*[]byte)
	if !ok {
		head = new([]byte)
	}

	*head = b
	in.Put(head)
}

// Free recycles a decoded record that is no longer referenced, but not the data that its
// fields refer to.
func (r *Record) Free() {
	*r = Record{}
	openRecords.Put(r)
}

// Detach takes a record that points into a frame's payload, and returns it in memory that the frame reader will
// not reuse. A record above [wire.MaxBulkFrame] needs no copy: the reader assembled it from fragments, in a buffer
// of its own.
func Detach(record []byte) []byte {
	if len(record) > wire.MaxBulkFrame {
		return record
	}

	return append(recordMemory(len(record)), record...)
}
