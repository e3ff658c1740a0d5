// Command service is a bank whose releases can be made faulty. The environment shapes it:
//
//	RELEASE       its release; any but 1.0.0 has version 2 of the account schema
//	FAIL_PERCENT  share of deposits that fail
//	DELAY         duration of a deposit
//	TRAFFIC       if set, the node makes about 400 deposits per second
//	DATABASE_URL  if set, the PostgreSQL database for durable state
package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

type (
	account struct {
		Cents int64 `msgpack:"cents"`
	}
	accountV2 struct {
		Cents int64  `msgpack:"cents"`
		Note  string `msgpack:"note"`
	}
	amount struct {
		Cents int64 `json:"cents" msgpack:"cents"`
	}
)

func kind[S any](k *schema.Kind[S], cents func(*S) *int64) node.Kind {
	failPercent, _ := strconv.Atoi(os.Getenv("FAIL_PERCENT"))
	delay, _ := time.ParseDuration(os.Getenv("DELAY"))

	return node.NewKind(k, node.On("deposit", func(t *node.Turn, s *S, m amount) (amount, error) {
		if delay > 0 {
			sleep(t.Context(), delay)
		}

		if rand.IntN(100) < failPercent {
			return amount{}, errors.New("injected fault")
		}

		*cents(s) += m.Cents

		return amount{*cents(s)}, nil
	}))
}

func run(ctx context.Context) error {
	cfg, err := node.LoadConfig(os.Args[1:], os.Environ(), os.Stderr)
	if err != nil {
		return err
	}

	cfg.App, cfg.Release = "bank", os.Getenv("RELEASE")
	cfg.Kinds = []node.Kind{kind(schema.MustDefine[accountV2]("account", 2, schema.Lens(1, "Adds a note.", schema.Add("note", ""))),
		func(a *accountV2) *int64 { return &a.Cents })}

	if cfg.Release == "1.0.0" {
		cfg.Kinds = []node.Kind{kind(schema.MustDefine[account]("account", 1), func(a *account) *int64 { return &a.Cents })}
	}

	if err := useDatabase(&cfg); err != nil {
		return err
	}

	n, err := node.New(cfg)
	if err != nil {
		return err
	}

	ctx, stop := node.Signals(ctx)
	defer stop()

	for range 8 {
		go func() {
			for os.Getenv("TRAFFIC") != "" && sleep(ctx, 18*time.Millisecond) {
				_, _ = node.Ask[amount](ctx, n, fmt.Sprint("account/", rand.IntN(2000)), "deposit", amount{1}) // the gates count failures
			}
		}()
	}

	return n.Run(ctx)
}

func main() {
	if err := run(context.Background()); err != nil { //nolint:forbidigo // this is main
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1) //nolint:forbidigo // this is main
	}
}

// sleep waits for d, and reports false if ctx ends first. This program is also compiled in the sources of released
// versions, so it imports no internal package.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
