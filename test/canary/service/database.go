package main

import (
	"os"

	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store/pgstore"
)

// useDatabase makes the state durable in PostgreSQL if DATABASE_URL is set.
func useDatabase(cfg *node.Config) (err error) {
	if dsn := os.Getenv("DATABASE_URL"); dsn != "" {
		cfg.Durability = node.DurabilitySync
		cfg.Store, err = pgstore.Open(dsn)
	}

	return err
}
