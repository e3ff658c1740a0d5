// Package pgstore is a [store.Store] in PostgreSQL, shared by all nodes of one cluster.
//
// It creates its tables, all named segue_*, in the first schema of the connection's search
// path. Only programs that import this package link the pgx driver.
package pgstore

import (
	"context"
	"crypto/rand"
	_ "embed" // for schema.sql
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/segue-cluster/segue/store"
)

// formatVersion is the version of schema.sql.
const formatVersion = 1

//go:embed schema.sql
var schema string

// A Store is a pool of connections to the database.
type Store struct {
	pool        *pgxpool.Pool
	slots       chan struct{} // semaphore that limits running operations to the size of the pool
	lastLatency atomic.Int64  // duration of the last operation, in nanoseconds
	location    string
	skipsHosts  bool        // there are several hosts, and the next is tried after [hostTimeout]
	prepared    atomic.Bool // the tables exist and have a known format
	writer      [8]byte     // random first half of every write ID

	mu     sync.Mutex // guards the fields below
	bound  store.Cluster
	writes uint64
	// abandoned holds the IDs of writes with an unknown outcome. The next successful write records them in the
	// database, which then rejects them if they arrive late.
	abandoned [][]byte
}

var _ store.Store = (*Store)(nil)

// Open returns a store for a connection string, in URL or keyword form. It honors the PG*
// environment variables, and reads the password file and certificates for each new connection. It
// connects on first use, and only to a writable server. Neither its errors nor those of the store
// contain the password.
func Open(dsn string) (*Store, error) { return OpenWithPassword(dsn, nil) }

// OpenWithPassword is [Open] with a source of passwords that expire, such as IAM tokens.
func OpenWithPassword(dsn string, password PasswordFunc) (*Store, error) {
	cfg, skipsHosts, err := configure(dsn, password)
	if err != nil {
		return nil, err
	}

	conn := cfg.ConnConfig
	s := &Store{
		location: fmt.Sprintf("postgres://%s@%s/%s", conn.User, net.JoinHostPort(conn.Host, strconv.Itoa(int(conn.Port))), conn.Database),
	}
	s.skipsHosts = skipsHosts
	s.slots = make(chan struct{}, cfg.MaxConns)
	_, _ = rand.Read(s.writer[:]) // never fails

	//nolint:forbidigo // the pool lives until Close, so no caller's context applies
	s.pool, err = pgxpool.NewWithConfig(context.Background(), cfg)
	if err != nil {
		return nil, s.classify(err)
	}

	return s, nil
}

// String returns the user, address and database, without the password.
func (s *Store) String() string { return s.location }

// Shared implements [store.Store]. It returns true.
func (*Store) Shared() bool { return true }

// Close implements [store.Store].
func (s *Store) Close() error {
	s.pool.Close()

	return nil
}

// prepare creates the tables on first use, and checks their format.
func (s *Store) prepare(ctx context.Context) error {
	if s.prepared.Load() {
		return nil
	}

	var version int

	err := s.transact(ctx, func(ctx context.Context, tx pgx.Tx) error {
		const (
			lock   = `SELECT pg_advisory_xact_lock(hashtext('segue_store'))`
			exists = `SELECT EXISTS (SELECT FROM pg_tables WHERE tablename = 'segue_store' AND schemaname = current_schema())`
		)

		if _, err := tx.Exec(ctx, lock); err != nil {
			return err
		}

		var found bool
		if err := tx.QueryRow(ctx, exists).Scan(&found); err != nil {
			return err
		}

		if !found {
			if _, err := tx.Exec(ctx, schema); err != nil {
				return err
			}
		}

		return tx.QueryRow(ctx, `SELECT format FROM segue_store`).Scan(&version)
	})
	if err != nil {
		return s.classify(err)
	}

	if version != formatVersion {
		return fmt.Errorf("%w: %s has format %d, this release reads %d; start the release that wrote it",
			store.ErrFormat, s, version, formatVersion)
	}

	s.prepared.Store(true)

	return nil
}

// classify wraps a driver error in the matching error of package store.
func (s *Store) classify(err error) error {
	condition := store.ErrUnavailable

	switch code := sqlState(err); {
	case err == nil:
		return nil
	case code == "53100": // disk_full
		condition = store.ErrFull
	case code == "XX001", code == "XX002", errors.Is(err, pgx.ErrNoRows): // data_corrupted, index_corrupted, empty segue_store
		condition = store.ErrDamaged
	}

	return fmt.Errorf("%w: %s: %w", condition, s, err)
}

// sqlState returns the server's error code, or "" if the server reported none.
func sqlState(err error) string {
	if reported, ok := errors.AsType[*pgconn.PgError](err); ok {
		return reported.Code
	}

	return ""
}
