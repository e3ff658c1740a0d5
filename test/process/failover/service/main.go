// Command service hosts mirrored counters. It also compiles against the released version of Segue.
//
// For each line "PERIOD PAUSE" on its standard input, in nanoseconds, it increments its own counters for that
// period, and prints the duration of the longest call. It exits if a call fails or an increment is lost.
package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

const callers = 32

type counter struct {
	N int `json:"n" msgpack:"n"`
}

func increment(_ *node.Turn, c *counter, _ struct{}) (counter, error) {
	c.N++

	return *c, nil
}

// call increments each counter until the period ends, and returns the duration of the longest call.
func call(ctx context.Context, n *node.Node, counts []int, period, pause time.Duration) (time.Duration, error) {
	longest, end := make([]time.Duration, len(counts)), time.Now().Add(period)
	group, ctx := errgroup.WithContext(ctx)

	for i := range counts {
		addr := fmt.Sprintf("counter/%d-%d", os.Getpid(), i)

		group.Go(func() error {
			for time.Now().Before(end) && sleep(ctx, rand.N(2*pause+1)) {
				began := time.Now()
				counts[i]++

				got, err := node.Ask[counter](ctx, n, addr, "increment", struct{}{})
				if err != nil {
					return err
				}

				if got.N != counts[i] {
					return fmt.Errorf("%s is %d after %d increments", addr, got.N, counts[i])
				}

				longest[i] = max(longest[i], time.Since(began))
			}

			return nil
		})
	}

	err := group.Wait()

	return slices.Max(longest), err
}

func obey(ctx context.Context, n *node.Node) error {
	counts := make([]int, callers)

	for {
		var period, pause time.Duration
		if _, err := fmt.Fscanln(os.Stdin, &period, &pause); err != nil {
			return err
		}

		longest, err := call(ctx, n, counts, period, pause)
		if err != nil {
			return err
		}

		fmt.Fprintln(os.Stdout, int64(longest))
	}
}

func run(ctx context.Context) error {
	cfg, err := node.LoadConfig(os.Args[1:], os.Environ(), os.Stderr)
	if err != nil {
		return err
	}

	cfg.App, cfg.Release = "counters", "1.0.0"
	cfg.Kinds = []node.Kind{node.NewKind(schema.MustDefine[counter]("counter", 1), node.On("increment", increment), node.Mirrors(1))}

	if os.Getenv("DISKLESS") == "true" {
		cfg.DataDir = ""
	}

	n, err := node.New(cfg)
	if err != nil {
		return err
	}

	ended := make(chan error, 2)

	go func() { ended <- n.Run(ctx) }()
	go func() { ended <- obey(ctx, n) }()

	return <-ended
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
