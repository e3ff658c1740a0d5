package checkpoint

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/store"
)

// legacyFormat is the sequence of frames that earlier releases wrote.
const legacyFormat = 1

// The frame types are stored in files, so their values must not change. A frame consists of its length and the
// CRC32C of the rest (4 bytes each, big-endian), its type, and a msgpack payload.
const (
	frameOwner   = iota + 1 // ownerFrame, first
	frameShard              // shardFrame, before its processes
	frameProcess            // Process
	frameEnd                // endFrame, last
	framePiece              // pieceFrame, before its process
)

type shardFrame struct {
	ID segue.ShardID `msgpack:"s"`
}

type pieceFrame struct {
	Piece []byte `msgpack:"p"`
}

// maxFrame is the largest frame, in bytes. Larger records are split into fragments.
const maxFrame = wire.MaxPayload + 1<<16

// isLegacy reports whether a file starts with a frame. The current format, a bbolt file, starts with page number
// 0, which is not a valid frame length.
func isLegacy(r *bufio.Reader) bool {
	head, _ := r.Peek(9) // a shorter file is damaged in either format

	return len(head) < 9 || (head[8] == frameOwner && binary.BigEndian.Uint32(head) != 0)
}

// checksum is the CRC32C of a frame.
func checksum(kind byte, payload []byte) uint32 {
	t := crc32.MakeTable(crc32.Castagnoli) // cached by package crc32

	return crc32.Update(crc32.Checksum([]byte{kind}, t), t, payload)
}

func readLegacy(r io.Reader, node segue.NodeID) (by ownerFrame, shards []Shard, err error) {
	var (
		seen   endFrame
		pieces [][]byte // chunks of the next process
	)

	for first := true; ; first = false {
		kind, b, err := next(r)
		if err != nil { // the earlier frames are intact, but the last shard may be incomplete
			return by, shards[:max(len(shards)-1, 0)], err
		}

		switch {
		case first != (kind == frameOwner), kind == frameProcess && len(shards) == 0:
			err = fmt.Errorf("unexpected frame of type %d: %w", kind, ErrDamaged)
		case kind == frameOwner:
			by, err = readOwner(b, node, legacyFormat)
		case kind == frameShard:
			var s shardFrame

			err = decode(b, &s)
			shards = append(shards, Shard{ID: s.ID})
			seen.Shards++
		case kind == framePiece:
			var p pieceFrame

			err = decode(b, &p)
			pieces = append(pieces, p.Piece)
		case kind == frameProcess:
			var p Process

			err = decode(b, &p)
			p.Pieces, pieces = pieces, nil
			p.reassemble()

			s := &shards[len(shards)-1]
			s.Processes = append(s.Processes, p)
			seen.Processes++
		case kind == frameEnd:
			var end endFrame
			err = decode(b, &end)
			if err == nil && end != seen {
				err = fmt.Errorf("want totals %+v, got %+v: %w", end, seen, ErrDamaged)
			}

			if err == nil {
				return by, shards, nil
			}
		default:
			err = fmt.Errorf("unknown frame type %d: %w", kind, segue.ErrUnsupported)
		}

		if err != nil {
			return by, nil, err
		}
	}
}

func next(r io.Reader) (kind byte, payload []byte, err error) {
	var head [8]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, nil, readError(err)
	}

	n := binary.BigEndian.Uint32(head[:])
	if n == 0 || n > maxFrame {
		return 0, nil, fmt.Errorf("invalid frame size %d: %w", n, ErrDamaged)
	}

	b := make([]byte, n)
	if _, err := io.ReadFull(r, b); err != nil {
		return 0, nil, readError(err)
	}

	if checksum(b[0], b[1:]) != binary.BigEndian.Uint32(head[4:]) {
		return 0, nil, fmt.Errorf("frame checksum mismatch: %w", ErrDamaged)
	}

	return b[0], b[1:], nil
}

// readError classifies a failed read. Only an early end is damage; after an I/O error the file may be intact.
func readError(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("the file is truncated (%w): %w", err, ErrDamaged)
	}

	return fmt.Errorf("%w: %w", store.ErrUnavailable, err)
}

// chunkMarker is the first pieceFrame of a process whose record or chunks exceed one frame. The fragments of each
// chunk and finally of the record follow, each sequence ended by an empty fragment.
const chunkMarker = "\xc1chunked"

// reassemble joins the fragments of a process that begins with chunkMarker.
func (p *Process) reassemble() {
	if len(p.Pieces) == 0 || string(p.Pieces[0]) != chunkMarker {
		return
	}

	chunks, start := p.Pieces[1:], 0
	p.Pieces = nil

	for i, chunk := range chunks {
		if len(chunk) > 0 {
			continue
		}

		if part := wire.Concat(chunks[start:i]...); i < len(chunks)-1 {
			p.Pieces = append(p.Pieces, part)
		} else if len(part) > 0 {
			p.Record = part
		}

		start = i + 1
	}
}
