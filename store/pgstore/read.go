package pgstore

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/store/format"
	"github.com/segue-cluster/segue/store"
)

const (
	selectValue = `SELECT value, checksum FROM segue_records WHERE shard = $1 AND key = $2`

	// The value is NULL once the preceding values have used up the page's bytes, $5.
	selectPage = `
SELECT key, checksum,
       CASE WHEN sum(octet_length(value)) OVER (ORDER BY key ROWS UNBOUNDED PRECEDING) - octet_length(value) < $5 THEN value END
FROM segue_records WHERE shard = $1 AND key >= $2 AND key < $3 ORDER BY key LIMIT $4`
)

// Get implements [store.Reader].
func (s *Store) Get(ctx context.Context, shard segue.ShardID, key []byte) ([]byte, error) {
	if err := s.prepare(ctx); err != nil {
		return nil, err
	}

	var (
		value    []byte
		checksum int64
	)

	err := s.do(ctx, 0, func(ctx context.Context, conn *pgx.Conn) error {
		return conn.QueryRow(ctx, selectValue, int64(shard), notNull(key)).Scan(&value, &checksum)
	})

	switch {
	case errors.Is(err, pgx.ErrNoRows):
		return nil, store.ErrNotFound
	case err != nil:
		return nil, s.classify(err)
	case checksum != int64(format.Checksum(shard, key, value)):
		return nil, &store.DamagedError{Shard: shard, Key: append([]byte(nil), key...)}
	}

	return value, nil
}

// Scan implements [store.Reader].
func (s *Store) Scan(ctx context.Context, shard segue.ShardID, q store.Query) (page store.Page, err error) {
	if err := s.prepare(ctx); err != nil {
		return page, err
	}

	err = s.do(ctx, 0, func(ctx context.Context, conn *pgx.Conn) (err error) {
		page, err = scan(ctx, conn, shard, q)

		return err
	})
	if _, damaged := errors.AsType[*store.DamagedError](err); damaged {
		return page, err
	}

	return page, s.classify(err)
}

func scan(ctx context.Context, conn *pgx.Conn, shard segue.ShardID, q store.Query) (page store.Page, err error) {
	start, end := q.Bounds()
	records, size := q.Limits()

	if q.KeysOnly {
		size = 0
	}

	rows, err := conn.Query(ctx, selectPage, int64(shard), notNull(start), bounded(end), int64(min(records, 1<<31-2))+1, int64(size))
	if err != nil {
		return page, err
	}
	defer rows.Close()

	for rows.Next() {
		var (
			r        store.Record
			checksum int64
		)

		switch err := rows.Scan(&r.Key, &checksum, &r.Value); {
		case err != nil:
			return page, err
		case len(page.Records) == records, r.Value == nil && !q.KeysOnly:
			page.More = true

			return page, nil
		case !q.KeysOnly && checksum != int64(format.Checksum(shard, r.Key, r.Value)):
			return page, &store.DamagedError{Shard: shard, Key: r.Key}
		}

		page.Records = append(page.Records, r)
	}

	return page, rows.Err()
}
