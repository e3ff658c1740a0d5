// Package service implements release 2.0.0 of the donation example. It is separate from the
// program so that "segue demo" can include it, and is not meant for other importers.
package service

import (
	"context"
	_ "embed"
	"os"

	"github.com/segue-cluster/segue/node"
)

const release = "2.0.0"

// stateLock holds the frozen schemas. The node refuses to start if its types differ from them.
//
//go:embed state.lock
var stateLock string

// Config returns the configuration of a node with the given command-line arguments.
func Config(args []string) (node.Config, error) {
	cfg, err := node.LoadConfig(args, os.Environ(), os.Stderr)
	cfg.App = "donation"
	cfg.Release = release
	cfg.Kinds = []node.Kind{campaignKind()}
	cfg.StateLock = stateLock

	return cfg, err
}

// Run runs a node with the given command-line arguments until ctx is done or a signal stops it.
func Run(ctx context.Context, args []string) error {
	cfg, err := Config(args)
	if err != nil {
		return err
	}

	ctx, stop := node.Signals(ctx)
	defer stop()

	n, err := node.New(cfg)
	if err != nil {
		return err
	}

	return n.Run(ctx)
}
