package pgstore

import (
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/segue-cluster/segue/store"
)

const selectBinding = `SELECT name, cluster, shards, former, NOT EXISTS (SELECT FROM segue_records) FROM segue_store`

func scanBinding(row pgx.Row) (b store.Binding, empty bool, err error) {
	var (
		id     []byte
		former [][]byte
	)

	err = row.Scan(&b.Current.Name, &id, &b.Current.Shards, &former, &empty)
	copy(b.Current.ID[:], id)

	b.Former = make([][16]byte, len(former))
	for i := range former {
		copy(b.Former[i][:], former[i])
	}

	return b, empty, err
}

// Cluster implements [store.Reader].
func (s *Store) Cluster(ctx context.Context) (store.Cluster, error) {
	if err := s.prepare(ctx); err != nil {
		return store.Cluster{}, err
	}

	var b store.Binding

	err := s.do(ctx, 0, func(ctx context.Context, conn *pgx.Conn) (err error) {
		b, _, err = scanBinding(conn.QueryRow(ctx, selectBinding))

		return err
	})

	return b.Current, s.classify(err)
}

// Bind implements [store.Store].
func (s *Store) Bind(ctx context.Context, c store.Cluster) error {
	current, err := s.Cluster(ctx)
	if err != nil {
		return err
	}

	// A node that joins the current cluster takes no lock, and so delays no write.
	if current != c || c == (store.Cluster{}) {
		var refusal error

		err := s.transact(ctx, func(ctx context.Context, tx pgx.Tx) error {
			// The lock waits for running writes, and holds back new ones until the commit.
			if _, err := tx.Exec(ctx, `LOCK TABLE segue_shards IN EXCLUSIVE MODE`); err != nil {
				return err
			}

			before, empty, err := scanBinding(tx.QueryRow(ctx, selectBinding))
			if err != nil {
				return err
			}

			var next store.Binding
			next, refusal = before.Bind(c, empty)
			if next.Current == before.Current {
				return nil
			}

			return rebind(ctx, tx, next)
		})
		if err != nil {
			return s.classify(err)
		}

		if refusal != nil {
			return refusal
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	s.bound = c

	return nil
}

func rebind(ctx context.Context, tx pgx.Tx, b store.Binding) error {
	former := make([][]byte, len(b.Former))
	for i := range b.Former {
		former[i] = b.Former[i][:]
	}

	var batch pgx.Batch

	batch.Queue(`UPDATE segue_store SET name = $1, cluster = $2, shards = $3, former = $4`,
		b.Current.Name, b.Current.ID[:], b.Current.Shards, former)
	batch.Queue(`DELETE FROM segue_shards`)
	batch.Queue(`DELETE FROM segue_abandoned`)

	return tx.SendBatch(ctx, &batch).Close()
}
