// Program pure is a service whose writes the gate "answers" may run.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

type (
	account struct{ Cents int64 }
	amount  struct{ Cents int64 }
)

func deposit(t *node.Turn, a *account, m amount) (struct{}, error) {
	a.Cents += m.Cents
	if os.Getenv("WRONG") != "" {
		a.Cents++
	}

	return struct{}{}, t.After("interest", time.Hour, amount{1})
}

func run() error {
	cfg, err := node.LoadConfig(os.Args[1:], os.Environ(), os.Stderr)
	if err != nil {
		return err
	}

	cfg.App, cfg.Release = "bank", os.Getenv("RELEASE")
	cfg.Kinds = []node.Kind{node.NewKind(schema.MustDefine[account]("account", 1),
		node.Pure(), node.Init(func(string) account { return account{10} }), node.On("deposit", deposit))}

	n, err := node.New(cfg)
	if err != nil {
		return err
	}

	return n.Run(context.Background())
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
