// Program postgres is the donation example with its state in PostgreSQL. It is the release that its
// file is named after, such as postgres-1.0.1, and takes --database=DSN beside the flags of a node.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	v100 "github.com/segue-cluster/segue/examples/donation/v1.0.0/service"
	v101 "github.com/segue-cluster/segue/examples/donation/v1.0.1/service"
	v200 "github.com/segue-cluster/segue/examples/donation/v2.0.0/service"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store/pgstore"
)

const databaseFlag = "--database="

var releases = map[string]func(args []string) (node.Config, error){
	"postgres-1.0.0": v100.Config,
	"postgres-1.0.1": v101.Config,
	"postgres-2.0.0": v200.Config,
}

func main() {
	if err := run(filepath.Base(os.Args[0]), os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(name string, args []string) error {
	at := slices.IndexFunc(args, func(arg string) bool { return strings.HasPrefix(arg, databaseFlag) })
	if at < 0 || releases[name] == nil {
		return errors.New("usage: postgres-RELEASE --database=DSN [FLAG]...")
	}

	db, err := pgstore.Open(strings.TrimPrefix(args[at], databaseFlag))
	if err != nil {
		return err
	}
	defer db.Close()

	cfg, err := releases[name](slices.Delete(args, at, at+1))
	if err != nil {
		return err
	}

	cfg.Store = db

	n, err := node.New(cfg)
	if err != nil {
		return err
	}

	ctx, stop := node.Signals(context.Background())
	defer stop()

	return n.Run(ctx)
}
