// Command service is a node that calls processes on request. It also compiles with the last release of Segue.
package main

import (
	"context"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

type (
	counter struct{ N int64 }
	add     struct{ Sleep time.Duration }
	// A load has callers that never pause, and sleepers whose handlers take a tenth of a second.
	load struct {
		Callers, Sleepers int
		For               time.Duration
	}
	rate struct{ PerSecond float64 }
)

func onAdd(_ *node.Turn, c *counter, m add) (counter, error) {
	time.Sleep(m.Sleep) //nolint:forbidigo // stands for a handler's I/O

	c.N++

	return *c, nil
}

// drive returns the summed rates of all callers and sleepers.
func drive(ctx context.Context, n *node.Node, l load) (rate, error) {
	var (
		group     errgroup.Group
		stop      atomic.Bool
		perSecond = make([]float64, l.Callers+l.Sleepers)
	)

	began := time.Now()

	time.AfterFunc(l.For, func() { stop.Store(true) })

	for i := range perSecond {
		address, message := fmt.Sprint("counter/", i), add{}
		if i < l.Sleepers {
			message.Sleep = time.Second / 10
		}

		group.Go(func() (err error) {
			calls := 0
			for ; err == nil && !stop.Load(); calls++ {
				_, err = node.Call[counter](ctx, n, address, message)
			}

			perSecond[i] = float64(calls) / time.Since(began).Seconds()

			return err
		})
	}

	sum, err := rate{}, group.Wait()
	for _, r := range perSecond {
		sum.PerSecond += r
	}

	return sum, err
}

func run() error {
	cfg, err := node.LoadConfig(os.Args[1:], os.Environ(), os.Stderr)
	if err != nil {
		return err
	}

	ctx, stop := node.Signals(context.Background()) //nolint:forbidigo // the root of this program
	defer stop()

	var n *node.Node

	cfg.App, cfg.Release = "callrate", "1.0.0"
	cfg.Kinds = []node.Kind{node.NewKind(schema.MustDefine[counter]("counter", 1), node.On("add", onAdd),
		node.On("drive", func(_ *node.Turn, _ *counter, l load) (rate, error) { return drive(ctx, n, l) }))}

	n, err = node.New(cfg)
	if err != nil {
		return err
	}

	return n.Run(ctx)
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1) //nolint:forbidigo // this is main
	}
}
