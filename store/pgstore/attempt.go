package pgstore

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/segue-cluster/segue/internal/base/clock"
)

// An operation counts as stalled after stallFactor times the last one's latency, but at least minStall, plus the
// time to transfer its bytes at stallRate. TCP timeouts do not suffice, because a proxy keeps acknowledging
// packets for a dead server.
const (
	minStall    = 2 * time.Second
	stallFactor = 3
	stallRate   = 4 << 20 // bytes per second
)

// fullServerWait is how long an operation waits for a free connection while the server accepts no more.
const fullServerWait = 10 * time.Second

// Error codes of PostgreSQL.
const (
	codeReadOnly           = "25006"
	codeTooManyConnections = "53300"
	classConnection        = "08"
	classShutdown          = "57P"
)

var (
	errStalled     = errors.New("the server did not answer in time")
	errUnconnected = errors.New("no server accepted a connection in time")
)

// An operation uses a connection. It must be safe to repeat.
type operation func(ctx context.Context, conn *pgx.Conn) error

// do runs an operation that sends about size bytes. After a stall, it replaces all connections and retries with
// twice the time limit, until ctx ends. If the connection is broken or leads to a read-only server, it replaces
// them and retries once. If no connection is made in time, it doubles the limit but does not reset the pool: a
// pending connection attempt may already have moved on from a hung host to the next one in the connection string.
func (s *Store) do(ctx context.Context, size int, op operation) error {
	select {
	case s.slots <- struct{}{}: // this wait does not count toward the time limit
		defer func() { <-s.slots }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}

	limit := max(minStall, stallFactor*time.Duration(s.lastLatency.Load())) + time.Duration(size/stallRate)*time.Second
	wait := clock.Backoff{Min: 5 * time.Millisecond, Max: 200 * time.Millisecond}
	began, replaced := time.Now(), false

	for {
		err := s.attempt(ctx, limit, op)

		switch {
		case err == nil || ctx.Err() != nil:
			return err
		case errors.Is(err, errStalled):
			s.pool.Reset()

			limit *= 2
		case errors.Is(err, errUnconnected):
			limit *= 2
		case sqlState(err) == codeTooManyConnections:
			if time.Since(began) > fullServerWait || !wait.Wait(ctx) {
				return err
			}
		case needsNewConnections(err) && !replaced:
			s.pool.Reset()

			replaced = true
		default:
			return err
		}
	}
}

// brokenError marks the failure of an established connection.
type brokenError struct{ error }

func (e brokenError) Unwrap() error { return e.error }

func needsNewConnections(err error) bool {
	if _, connecting := errors.AsType[*pgconn.ConnectError](err); connecting {
		return false
	}

	_, broken := errors.AsType[brokenError](err)
	code := sqlState(err)

	return broken || code == codeReadOnly || strings.HasPrefix(code, classConnection) || strings.HasPrefix(code, classShutdown)
}

// attempt runs an operation once.
func (s *Store) attempt(ctx context.Context, limit time.Duration, op operation) error {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, errStalled)
	defer cancel()

	conn, err := s.pool.Acquire(withHostTimeout(ctx, limit))
	if err != nil {
		if errors.Is(context.Cause(ctx), errStalled) || (ctx.Err() == nil && s.cutShort(err, limit)) {
			return errUnconnected
		}

		return err
	}

	err = s.onConnection(ctx, conn, op)
	if err != nil && errors.Is(context.Cause(ctx), errStalled) {
		return errStalled
	}

	return err
}

// cutShort reports whether connecting timed out under a per-host timeout that was shortened to leave time for
// other hosts. A retry with a higher limit may then succeed.
func (s *Store) cutShort(err error, limit time.Duration) bool {
	return s.skipsHosts && hostTimeout(limit) < connectTimeout && errors.Is(err, context.DeadlineExceeded)
}

// onConnection runs an operation and releases its connection.
func (s *Store) onConnection(ctx context.Context, conn *pgxpool.Conn, op operation) error {
	began := time.Now()

	err := op(ctx, conn.Conn())
	if conn.Conn().IsClosed() && err != nil {
		conn.Hijack() // remove it from the pool, where it would hold a slot for the up to 15 s that closing takes

		return brokenError{err}
	}

	s.lastLatency.Store(int64(time.Since(began)))
	conn.Release()

	return err
}

// localSettings override server defaults that would weaken the guarantees. The TCP settings release
// the locks of a node that vanished in the middle of a write. They last for one transaction, because
// a pooler may give the session to another client afterwards.
const localSettings = `SELECT
	set_config('tcp_keepalives_idle', '5', true), set_config('tcp_keepalives_interval', '2', true),
	set_config('tcp_keepalives_count', '3', true), set_config('idle_in_transaction_session_timeout', '10s', true),
	CASE WHEN current_setting('synchronous_commit') = 'off' THEN set_config('synchronous_commit', 'on', true) END`

const begin = `BEGIN ISOLATION LEVEL READ COMMITTED`

// transact runs f in a transaction with [localSettings].
func (s *Store) transact(ctx context.Context, f func(ctx context.Context, tx pgx.Tx) error) error {
	return s.do(ctx, 0, func(ctx context.Context, conn *pgx.Conn) error {
		return pgx.BeginTxFunc(ctx, conn, pgx.TxOptions{BeginQuery: begin + ";" + localSettings}, func(tx pgx.Tx) error {
			return f(ctx, tx)
		})
	})
}
