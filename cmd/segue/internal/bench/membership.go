package bench

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/gauge"
)

const (
	pollInterval      = 2 * time.Millisecond // interval between polls of a node
	pollTimeout       = 5 * time.Second      // timeout of one poll
	failoverProcesses = 64                   // processes that are called after the death of a leader
	settleWithin      = 60 * time.Second     // timeout of any wait for a cluster
)

// membership measures cluster formation, a join and leader failover, with nodes in child processes.
func (b *bench) membership(ctx context.Context) error {
	return b.watched(ctx, "membership", func(ctx context.Context) error {
		return b.inGroup(ctx, func(ctx context.Context, g *group) error {
			for _, f := range [...]func(context.Context, *group) error{b.form, b.join, b.killLeader} {
				if err := f(ctx, g); err != nil {
					return err
				}
			}

			return nil
		})
	})
}

// fastShutdownFlags returns flags that shorten the shutdown of nodes whose state does not matter.
func fastShutdownFlags() []string {
	return []string{"--handoff-timeout", "4s", "--drain-timeout", "5s"}
}

func (b *bench) form(ctx context.Context, g *group) error {
	b.note("  %d processes form a cluster", b.Nodes)

	began := time.Now()

	for range b.Nodes {
		if _, err := g.start(ctx, oldRelease, b.Nodes, fastShutdownFlags()...); err != nil {
			return err
		}
	}

	for _, p := range g.all {
		if err := g.ready(ctx, p); err != nil {
			return err
		}
	}

	b.report.add("membership.form", milliseconds, gauge.Millis(time.Since(began)), 1,
		fmt.Sprintf("formations by %d nodes, from the start of the first process until each is ready", b.Nodes))

	return nil
}

func (b *bench) join(ctx context.Context, g *group) error {
	b.note("  joining one more node")

	began := time.Now()

	p, err := g.start(ctx, oldRelease, 0, fastShutdownFlags()...)
	if err == nil {
		err = g.ready(ctx, p)
	}

	if err != nil {
		return err
	}

	b.report.add("membership.join", milliseconds, gauge.Millis(time.Since(began)), 1,
		"joins of one node, from the start of its process until it is ready")

	return nil
}

func (b *bench) killLeader(ctx context.Context, g *group) error {
	leader, other, err := g.settled(ctx)
	if err != nil {
		return err
	}

	if err := g.callAll(ctx, other); err != nil { // create the processes before the kill
		return err
	}

	b.note("  killing the leader")

	began := time.Now()

	if err := leader.Signal(syscall.SIGKILL); err != nil {
		return err
	}

	var written, called time.Duration

	err = both(func() error {
		err := g.write(ctx, other)
		written = time.Since(began)

		return err
	}, func() error {
		err := g.callAll(ctx, other)
		called = time.Since(began)

		return err
	})
	if err != nil {
		return err
	}

	b.report.add("membership.leader_killed.writable", milliseconds, gauge.Millis(written), 1,
		"leader failures, until a new leader has committed a change")
	b.report.add("membership.leader_killed.served", milliseconds, gauge.Millis(called), 1,
		fmt.Sprintf("leader failures, until each of %d processes was called, including those on the old leader", failoverProcesses))

	return nil
}

// settled waits until the cluster is healthy and no shard is moving. It returns the leader and another node.
func (g *group) settled(ctx context.Context) (leader, other *process, err error) {
	var status admin.Status

	c, err := admin.NewClient(admin.ClientConfig{Addr: g.all[0].addrs.Admin})
	if err != nil {
		return nil, nil, err
	}
	defer c.Close()

	err = until(ctx, "the cluster is healthy", func(ctx context.Context) (err error) {
		status, err = c.Status(ctx)
		if err != nil {
			return err
		}

		if s := status.Shards; status.Health != admin.Healthy || s.Owned != s.Total {
			return fmt.Errorf("it is %s, %d of %d shards are owned: %s",
				status.Health, s.Owned, s.Total, strings.Join(status.Reasons, "; "))
		}

		return nil
	})
	if err != nil {
		return nil, nil, err
	}

	for _, p := range g.all {
		if p.name == status.Leader {
			leader = p
		} else {
			other = p
		}
	}

	if leader == nil || other == nil {
		return nil, nil, fmt.Errorf("leader %q is not one of the benchmark's nodes", status.Leader)
	}

	return leader, other, nil
}

// write commits a Raft command without effect through p, and retries until that succeeds.
func (g *group) write(ctx context.Context, p *process) error {
	c, err := admin.NewClient(admin.ClientConfig{Addr: p.addrs.Admin})
	if err != nil {
		return err
	}
	defer c.Close()

	return until(ctx, "the log commits a change", func(ctx context.Context) error {
		_, err := c.Undrain(ctx, p.name)

		return err
	})
}

// callAll calls processes through a node until each has answered.
func (g *group) callAll(ctx context.Context, p *process) error {
	return each(ctx, failoverProcesses, failoverProcesses, func(ctx context.Context, i int) error {
		to, err := segue.ParseAddress(addressOf(i))
		if err != nil {
			return err
		}

		return until(ctx, to.String()+" answers", func(ctx context.Context) error {
			_, err := fleet.Post(ctx, g.http, "http://"+p.addrs.Gateway+httpapi.CallPath(to, "add"), `{"By":1}`)

			return err
		})
	})
}

// ready waits until p passes its readiness probe.
func (g *group) ready(ctx context.Context, p *process) error {
	return g.readyWithin(ctx, p, settleWithin)
}

func (g *group) readyWithin(ctx context.Context, p *process, timeout time.Duration) error {
	return fleet.Poller{Timeout: timeout, Interval: pollInterval}.Until(ctx, p.name+" is ready", func(ctx context.Context) error {
		_, err := fleet.Get(ctx, g.http, "http://"+p.addrs.Ops+"/readyz")

		return err
	})
}

// until calls check until it returns nil.
func until(ctx context.Context, condition string, check func(context.Context) error) error {
	return fleet.Poller{Timeout: settleWithin, Interval: pollInterval}.Until(ctx, condition, check)
}
