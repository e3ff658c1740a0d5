// Program kv is a server that speaks the Redis protocol (RESP2 and RESP3). Its keys
// survive rollouts, restarts and the loss of a node. Each key is a process.
//
// It implements the common string, hash and expiry commands, and answers all others with an error.
// Unlike in Redis, a command with several keys is not atomic, and transactions are refused.
//
//	REDIS_ADDR=127.0.0.1:6380 go run . --cookie-file cookie
//	redis-cli -p 6380 set greeting hello
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/segue-cluster/segue/node"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "kv:", err)
		os.Exit(1)
	}
}

func run() error {
	cfg, err := node.LoadConfig(os.Args[1:], os.Environ(), os.Stderr) // --cookie-file, --bind, --join, ...
	if err != nil {
		return err
	}

	cfg.Release = cmp.Or(os.Getenv("RELEASE"), "1.0.0") // a real service would use a constant

	ctx, stop := node.Signals(context.Background())
	defer stop()

	return serve(ctx, cfg, cmp.Or(os.Getenv("REDIS_ADDR"), "127.0.0.1:6380"))
}

// serve answers clients until ctx is done, and then hands off this node's keys.
func serve(ctx context.Context, cfg node.Config, addr string) error {
	cfg.App, cfg.Kinds = "kv", []node.Kind{valueKind()}

	n, err := node.New(cfg)
	if err != nil {
		return err
	}

	ln, err := n.Listen(ctx, addr)
	if err != nil {
		return errors.Join(err, n.Close())
	}

	// Connections outlive ctx: a draining node forwards commands for the keys that it has handed off.
	serving, closeAll := context.WithCancel(context.WithoutCancel(ctx))
	defer closeAll()

	f := &frontend{node: n, leaving: ctx.Done()}
	f.conns.Go(func() { f.accept(serving, ln) })

	err = errors.Join(n.Run(ctx), ln.Close())

	closeAll()
	f.conns.Wait()

	return err
}
