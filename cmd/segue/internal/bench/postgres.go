package bench

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store/pgstore"
)

// postgresVariable is the environment variable that passes a connection string to a node. Unlike a flag, it does
// not show the password in the OS process list.
const postgresVariable = "SEGUE_BENCH_POSTGRES"

// withSchema calls f with the connection string of a new schema in [Config.Postgres], and drops the schema.
func (b *bench) withSchema(ctx context.Context, f func(dsn string) error) error {
	conn, err := pgx.Connect(ctx, b.Postgres)
	if err != nil {
		return fmt.Errorf("connect to PostgreSQL: %w", err)
	}

	cleanup := context.WithoutCancel(ctx)
	defer func() { _ = conn.Close(cleanup) }() // runs after DROP SCHEMA, so an error does not matter

	schema := "segue_bench_" + strings.ToLower(rand.Text())
	if _, err := conn.Exec(ctx, "CREATE SCHEMA "+schema); err != nil {
		return fmt.Errorf("create a schema in PostgreSQL: %w", err)
	}

	separator := " " // for the keyword/value format

	switch url := strings.Contains(b.Postgres, "://"); {
	case url && strings.Contains(b.Postgres, "?"):
		separator = "&"
	case url:
		separator = "?"
	}

	err = f(b.Postgres + separator + "search_path=" + schema)

	if _, dropErr := conn.Exec(cleanup, "DROP SCHEMA "+schema+" CASCADE"); dropErr != nil {
		err = errors.Join(err, fmt.Errorf("drop schema %s: %w", schema, dropErr))
	}

	return err
}

// openPostgres gives cfg a PostgreSQL store if [postgresVariable] is set. The store is never closed; it is in use
// until the OS process exits.
func openPostgres(cfg *node.Config) error {
	dsn := os.Getenv(postgresVariable)
	if dsn == "" {
		return nil
	}

	db, err := pgstore.Open(dsn)
	if err == nil {
		cfg.Store = db
	}

	return err
}
