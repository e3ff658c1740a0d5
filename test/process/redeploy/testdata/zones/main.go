// Program zones has zoned times in its state, messages and replies.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/node"
)

type diary struct {
	Last    time.Time
	Entries section.Map[int, time.Time]
}

type note struct {
	At    time.Time
	Count int
}

type summary struct {
	First, Last time.Time
	Count       int
}

func read(_ *node.Turn, d *diary, _ struct{}) (summary, error) {
	first, _ := d.Entries.Get(0)

	return summary{first, d.Last, d.Entries.Len()}, nil
}

func write(t *node.Turn, d *diary, n note) (summary, error) {
	for d.Last = n.At; d.Entries.Len() < n.Count; {
		d.Entries.Set(d.Entries.Len(), n.At)
	}

	return read(t, d, struct{}{})
}

func run() error {
	cfg, err := node.LoadConfig(os.Args[1:], os.Environ(), os.Stderr)
	if err != nil {
		return err
	}

	cfg.App, cfg.Release = "zones", "1.0.0"
	cfg.Kinds = []node.Kind{node.NewKind(schema.MustDefine[diary]("diary", 1), node.On("write", write), node.Query("read", read))}

	n, err := node.New(cfg)
	if err != nil {
		return err
	}

	ctx, stop := node.Signals(context.Background())
	defer stop()

	return n.Run(ctx)
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
