//go:build scenarios

package service_test

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/cluster/voters"
	"github.com/segue-cluster/segue/internal/testkit/sabotage"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// A removalPause is a log handler that pauses the leader's changes of Raft's configuration, once, after the removal
// of a server.
type removalPause struct {
	slog.Handler

	began   *atomic.Bool
	removes bool // the logger describes a removal
}

func (p removalPause) WithAttrs(attrs []slog.Attr) slog.Handler {
	p.Handler = p.Handler.WithAttrs(attrs)
	p.removes = slices.ContainsFunc(attrs, slog.String("action", voters.Remove.String()).Equal)

	return p
}

func (p removalPause) Handle(ctx context.Context, r slog.Record) error {
	if p.removes && !p.began.Swap(true) {
		time.Sleep(5 * time.Second) // simulated time, in which the joining nodes become standbys
	}

	return p.Handler.Handle(ctx, r)
}

// A removed server does not learn that its removal was committed, so its log ends with a small configuration that
// includes it. If joining nodes fill the places of the standbys before it is added again, it must pull the log.
func TestRemovedServerBecomesAnObserver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.New(t, testcluster.Config{Latency: time.Millisecond})
		pause := removalPause{Handler: slog.NewTextHandler(t.Output(), nil), began: new(atomic.Bool)}

		host := release("1.0.0")
		host.Voters = 3

		leader := host
		leader.Logger = slog.New(sabotage.Breakpoint{Handler: pause})

		c.Start(leader)
		c.Start(host)
		c.Start(host)
		c.Advance(5 * time.Second)

		c.Start(node.Config{Voters: 3})
		c.Await("a keeper has replaced a voter", pause.began.Load)

		for range voters.Standbys {
			c.Launch(host)
		}

		c.Advance(cluster.DefaultFenceAfter / 2)

		for _, n := range c.Nodes() {
			if err := n.Ready(t.Context()); err != nil {
				t.Error(err)
			}
		}
	})
}
