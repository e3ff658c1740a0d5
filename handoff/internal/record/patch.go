package record

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"time"

	"github.com/segue-cluster/segue/internal/wire"
)

// A patch is the delta of a state without containers: the bytes in which its record differs from
// the previous one. It is part of the wire format, and is never stored.
//
// Its header is patchMark, the CRC32C of the result (4 bytes, big-endian), and as varints the lengths of the base
// (the previous record) and of the result. The first patch of a series has an empty base. Instructions follow,
// each a varint n and n literal bytes, then as varints the offset and the length of a run to copy from the base.
const (
	patchMark  = 0xc1 // msgpack never uses this byte, so no record starts with it
	patchFixed = 5
)

// MinPatched is the size of a record from which only its changes are sent or stored, in bytes.
const MinPatched = 4 << 10

// PatchWindow is the age up to which a sender uses a record as the base of a patch.
const PatchWindow = 10 * time.Second

var (
	errPatchBase    = errors.New("the record on which the patch builds is missing")
	errPatchDamaged = errors.New("the patch is malformed, or its result has another checksum")
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// IsPatch reports whether s is the result of [Sealed.PatchOn].
func (s Sealed) IsPatch() bool { return s.Base != 0 && len(s.Bytes) > 0 && s.Bytes[0] == patchMark }

// PatchOn encodes the whole record s as a patch on base, the record of version s.Ver-1. That version must be at
// least 1. If base is empty, the patch is self-contained.
func (s Sealed) PatchOn(base []byte) Sealed {
	const stepSize = 3 * binary.MaxVarintLen32

	var few [16]wire.Match

	matches := append(wire.Diff(few[:0], base, s.Bytes), wire.Match{New: len(s.Bytes)})

	size := patchFixed + stepSize + len(s.Bytes)
	for _, m := range matches {
		size += stepSize - m.Len
	}

	b := binary.BigEndian.AppendUint32(append(recordMemory(size), patchMark), crc32.Checksum(s.Bytes, castagnoli))
	b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(len(base))), uint64(len(s.Bytes)))
	at := 0

	for _, m := range matches {
		b = wire.Append(binary.AppendUvarint(b, uint64(m.New-at)), s.Bytes[at:m.New])
		b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(m.Old)), uint64(m.Len))
		at = m.New + m.Len
	}

	return Sealed{Ver: s.Ver, Bytes: b, Hash: sha256.Sum256(b), Base: s.Ver - 1}
}

// Apply returns the whole record that the patch s makes of base, in new memory.
func (s Sealed) Apply(base Sealed) (Sealed, error) {
	if len(s.Bytes) < patchFixed {
		return Sealed{}, errPatchDamaged
	}

	r := patchReader{rest: s.Bytes[patchFixed:]}
	baseSize := r.number(wire.MaxTransfer)

	if baseSize > 0 && (base.Ver != s.Base || len(base.Bytes) != baseSize) {
		return Sealed{}, errPatchBase
	}

	size := r.number(baseSize + len(r.rest)) // copied runs do not overlap, so the result cannot exceed the base plus the patch
	b := recordMemory(size)

	for len(r.rest) > 0 {
		b = wire.Append(b, r.bytes(size-len(b)))
		from := r.number(baseSize)
		b = wire.Append(b, base.Bytes[from:from+r.number(min(baseSize-from, size-len(b)))])
	}

	if r.failed || size == 0 || len(b) != size || crc32.Checksum(b, castagnoli) != binary.BigEndian.Uint32(s.Bytes[1:]) {
		return Sealed{}, errPatchDamaged
	}

	return Sealed{Ver: s.Ver, Bytes: b, Hash: sha256.Sum256(s.Bytes), At: s.At, Patched: true}, nil
}

// A patchReader returns zero values after a failure.
type patchReader struct {
	rest   []byte
	failed bool
}

func (r *patchReader) number(limit int) int {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 || v > uint64(limit) {
		*r = patchReader{failed: true}

		return 0
	}

	r.rest = r.rest[n:]

	return int(v)
}

func (r *patchReader) bytes(limit int) []byte {
	n := r.number(limit)
	if n > len(r.rest) {
		*r = patchReader{failed: true}

		return nil
	}

	b := r.rest[:n]
	r.rest = r.rest[n:]

	return b
}
