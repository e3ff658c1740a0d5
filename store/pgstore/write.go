package pgstore

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/store/format"
	"github.com/segue-cluster/segue/store"
)

// Error codes of segue_write_v1, the SQL function in schema.sql that applies a write.
const (
	codeSuperseded = "SG001"
	codeStale      = "SG002"
)

// statementBytes splits a large write into several statements of one transaction, because a
// protocol message is limited to 1 GiB.
const statementBytes = 32 << 20

// fence holds the lowest and highest token of each shard of a write, as array parameters.
type fence struct {
	shards          []int64
	lowest, highest [][]byte
}

// changes holds the operations of one statement, as array parameters.
type changes struct {
	kinds             []int16
	shards, checksums []int64
	keys, values      [][]byte
	size              int
}

// Write implements [store.Store]. It takes one round trip.
func (s *Store) Write(ctx context.Context, batches []store.Batch) error {
	if err := store.Validate(batches); err != nil {
		return err
	}

	s.mu.Lock()
	cluster := s.bound
	s.mu.Unlock()

	if cluster == (store.Cluster{}) {
		return fmt.Errorf("%w: Write before Bind", store.ErrInvalid)
	}

	f := fenceOf(batches)
	statements := changesOf(batches)
	size := 0
	for _, c := range statements {
		size += c.size
	}

	err := s.do(ctx, size, func(ctx context.Context, conn *pgx.Conn) error { return s.send(ctx, conn, cluster, f, statements) })

	reported, _ := errors.AsType[*pgconn.PgError](err)

	switch sqlState(err) {
	case codeSuperseded:
		return fmt.Errorf("%s: %w", s, store.ErrSuperseded)
	case codeStale:
		return staleError(reported.Detail)
	}

	return s.classify(err)
}

// send makes one attempt at a write, under a new ID.
func (s *Store) send(ctx context.Context, conn *pgx.Conn, cluster store.Cluster, f fence, statements []*changes) error {
	s.mu.Lock()
	s.writes++
	id, abandoned := binary.BigEndian.AppendUint64(s.writer[:], s.writes), slices.Clone(s.abandoned)
	s.mu.Unlock()

	var pipeline pgx.Batch

	pipeline.Queue(begin)
	pipeline.Queue(localSettings)

	for _, c := range statements {
		pipeline.Queue(`SELECT segue_write_v1($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11)`,
			cluster.ID[:], id, abandoned, f.shards, f.lowest, f.highest, c.kinds, c.shards, c.keys, c.values, c.checksums)

		f = fence{} // the first statement checks the tokens and locks the shards for the whole transaction
	}

	pipeline.Queue(`COMMIT`)

	err := conn.SendBatch(ctx, &pipeline).Close()
	s.settle(id, abandoned, err)

	if err != nil && !conn.IsClosed() {
		_, _ = conn.Exec(ctx, `ROLLBACK`) // if this fails, the pool discards the connection
	}

	return err
}

// settle updates s.abandoned after the write id. That list holds the writes with an unknown outcome. Each write
// sends it to the server, which then rejects those writes, so that a late one cannot overwrite newer data. After a
// success, the server has recorded the IDs in sent.
func (s *Store) settle(id []byte, sent [][]byte, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	switch {
	case err == nil:
		s.abandoned = slices.DeleteFunc(s.abandoned, func(a []byte) bool {
			return slices.ContainsFunc(sent, func(b []byte) bool { return bytes.Equal(a, b) })
		})
	case sqlState(err) == "", strings.HasPrefix(sqlState(err), classConnection): // the server may still execute it
		s.abandoned = append(s.abandoned, id)
	}
}

func fenceOf(batches []store.Batch) fence {
	var f fence

	index := make(map[segue.ShardID]int, len(batches))

	for _, b := range batches {
		token := format.EncodeToken(b.Token)

		switch i, seen := index[b.Shard]; {
		case !seen:
			index[b.Shard] = len(f.shards)
			f.shards = append(f.shards, int64(b.Shard))
			f.lowest = append(f.lowest, token)
			f.highest = append(f.highest, token)
		case bytes.Compare(token, f.lowest[i]) < 0:
			f.lowest[i] = token
		case bytes.Compare(token, f.highest[i]) > 0:
			f.highest[i] = token
		}
	}

	return f
}

// changesOf splits the batches' operations into statements of about statementBytes. It returns at least one
// statement, so that a write without operations still raises its tokens.
func changesOf(batches []store.Batch) []*changes {
	c := new(changes)
	all := []*changes{c}

	for _, b := range batches {
		for _, op := range b.Ops {
			if c.size >= statementBytes {
				c = new(changes)
				all = append(all, c)
			}

			value, checksum := op.Value, uint32(0)

			switch op.Kind {
			case store.OpPut:
				checksum = format.Checksum(b.Shard, op.Key, op.Value)
			case store.OpDeleteRange:
				value = bounded(op.End)
			case store.OpDelete:
			}

			c.kinds = append(c.kinds, int16(op.Kind))
			c.shards = append(c.shards, int64(b.Shard))
			c.checksums = append(c.checksums, int64(checksum))
			c.keys, c.values = append(c.keys, notNull(op.Key)), append(c.values, notNull(value))
			c.size += len(op.Key) + len(value)
		}
	}

	return all
}

// bounded replaces an unbounded end of a range by a key above all valid keys.
func bounded(end []byte) []byte {
	if len(end) == 0 {
		return bytes.Repeat([]byte{0xff}, store.MaxKey+1)
	}

	return end
}

// notNull keeps the driver from sending a nil slice as NULL.
func notNull(b []byte) []byte {
	if b == nil {
		return []byte{}
	}

	return b
}

// staleError parses the list of SHARD:TOKEN that segue_write_v1 reports.
func staleError(detail string) error {
	stale := &store.StaleError{Current: map[segue.ShardID]segue.Token{}}

	for entry := range strings.FieldsSeq(detail) {
		number, digits, _ := strings.Cut(entry, ":")
		shard, shardErr := strconv.ParseUint(number, 10, 32)
		encoded, hexErr := hex.DecodeString(digits)

		token, ok := format.DecodeToken(encoded)
		if !ok || errors.Join(shardErr, hexErr) != nil {
			return fmt.Errorf("%w: invalid row %q in table segue_shards", store.ErrDamaged, entry)
		}

		stale.Current[segue.ShardID(shard)] = token
	}

	return stale
}
