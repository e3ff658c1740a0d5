package checkpoint

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/store/diskstore"
	"github.com/segue-cluster/segue/store"
)

// Read returns the incarnation that wrote the file at path and its shards, or zero values if there is no file. The
// error matches [ErrDamaged] if the file is incomplete, corrupt or from another node. The intact shards of a damaged
// file are still returned, but none of another node's. The error matches [segue.ErrUnsupported] for a later format.
func Read(path string, node segue.NodeID) (segue.Incarnation, []Shard, error) {
	return collect(path, node, func(s Shard) Shard { return s })
}

// collect is like [Read], but returns the result of keep for each shard.
func collect(path string, node segue.NodeID, keep func(Shard) Shard) (segue.Incarnation, []Shard, error) {
	var shards []Shard

	inc, err := Each(path, node, func(s Shard) { shards = append(shards, keep(s)) })
	if err != nil && (len(shards) == 0 || errors.Is(err, store.ErrUnavailable)) {
		return 0, nil, err
	}

	return inc, shards, err
}

// Each is like [Read], but visits one shard at a time, so that the file need not fit into memory.
func Each(path string, node segue.NodeID, visit func(Shard)) (segue.Incarnation, error) {
	f, err := os.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return 0, nil
	}

	if err != nil {
		return 0, fmt.Errorf("checkpoint: %w", err)
	}
	defer f.Close()

	var (
		by     ownerFrame
		shards []Shard
	)

	if r := bufio.NewReaderSize(f, 1<<20); isLegacy(r) {
		by, shards, err = readLegacy(r, node)
	} else {
		by, err = readStore(uninterrupted(), path, node, visit)
	}

	for _, s := range shards {
		visit(s)
	}

	switch {
	case err == nil:
		return by.Inc, nil
	case errors.Is(err, store.ErrFormat):
		err = fmt.Errorf("%w: %w", segue.ErrUnsupported, err)
	case errors.Is(err, store.ErrDamaged), errors.Is(err, store.ErrNotFound):
		err = fmt.Errorf("%w: %w", ErrDamaged, err)
	}

	return by.Inc, fmt.Errorf("%s: %w", path, err)
}

func readStore(ctx context.Context, path string, node segue.NodeID, visit func(Shard)) (by ownerFrame, err error) {
	s, err := diskstore.Open(path, diskstore.Options{Salvage: true})
	if err != nil {
		return by, err
	}
	defer s.Close()

	b, err := s.Get(ctx, indexShard, []byte(keyOwner))
	if err == nil {
		by, err = readOwner(b, node, storeFormat)
	}

	if err != nil {
		return by, err
	}

	var (
		seen, end endFrame
		damage    error // the first error from a damaged shard
	)

	for entry, err := range store.All(ctx, s, indexShard, store.Query{Prefix: []byte(keyShard)}) {
		var shard Shard
		if err == nil {
			shard, err = readShard(ctx, s, entry)
		}

		switch {
		case errors.Is(err, store.ErrUnavailable): // the shard may be intact, so fail instead of dropping it as damaged
			return by, err
		case err == nil:
			visit(shard)

			seen.Shards++
			seen.Processes += uint64(len(shard.Processes))
		case damage == nil:
			damage = err
		}
	}

	if damage != nil {
		return by, damage
	}

	b, err = s.Get(ctx, indexShard, []byte(keyEnd))
	if err == nil {
		err = decode(b, &end)
	}

	if err == nil && end != seen {
		err = fmt.Errorf("expected %+v, found %+v: %w", end, seen, ErrDamaged)
	}

	return by, err
}

func readShard(ctx context.Context, r store.Reader, index store.Record) (s Shard, err error) {
	var entry shardEntry
	if err := decode(index.Value, &entry); err != nil {
		return s, err
	}

	s.ID = segue.ShardID(binary.BigEndian.Uint32(index.Key[len(index.Key)-4:]))
	in := &stream{parts: entry.Parts, get: func(part uint32) ([]byte, error) {
		return r.Get(ctx, s.ID, binary.BigEndian.AppendUint32(nil, part))
	}}

	for range entry.Processes {
		p := Process{Ver: in.number()}
		pieces := in.number()
		p.Address, p.Record = string(in.field()), in.field()

		for ; pieces > 0 && in.err == nil; pieces-- {
			p.Pieces = append(p.Pieces, in.field())
		}

		if in.err != nil {
			return s, fmt.Errorf("shard %d: %w", s.ID, in.err)
		}

		s.Processes = append(s.Processes, p)
	}

	// The processes may be followed by the time for which each had been idle, and by the coverage.
	for i := 0; i < len(s.Processes) && in.more(); i++ {
		s.Processes[i].Idle = time.Duration(in.number())
	}

	if in.more() || in.err != nil {
		s.Coverage = new(coverage.Decode(in.field()))
	}

	if errors.Is(in.err, store.ErrUnavailable) {
		return s, in.err
	}

	return s, nil
}

// A stream reads the parts of one shard, each a value in the store, as one sequence of bytes. After an error it
// returns zero values.
type stream struct {
	get         func(part uint32) ([]byte, error)
	next, parts uint32
	rest        []byte
	err         error
}

func (s *stream) more() bool { return len(s.rest) > 0 || s.next < s.parts }

// ready reports whether rest has bytes, after loading the next part if necessary.
func (s *stream) ready() bool {
	for s.err == nil && len(s.rest) == 0 {
		s.rest, s.err = s.get(s.next)
		s.next++
	}

	return s.err == nil
}

// ReadByte implements [io.ByteReader].
func (s *stream) ReadByte() (b byte, err error) {
	if !s.ready() {
		return 0, io.ErrUnexpectedEOF
	}

	b, s.rest = s.rest[0], s.rest[1:]

	return b, nil
}

func (s *stream) number() uint64 {
	n, err := binary.ReadUvarint(s)
	if err != nil && s.err == nil {
		s.err = fmt.Errorf("%w: %w", ErrDamaged, err)
	}

	return n
}

// field returns nil for an empty field.
func (s *stream) field() []byte {
	size := s.number()
	if s.err == nil && size > uint64(s.parts)*partBytes {
		s.err = fmt.Errorf("a field of %d bytes exceeds its shard: %w", size, ErrDamaged)
	}

	if size == 0 || s.err != nil {
		return nil
	}

	b := make([]byte, size)
	for free := b; len(free) > 0 && s.ready(); {
		n := copy(free, s.rest)
		free, s.rest = free[n:], s.rest[n:]
	}

	return b
}
