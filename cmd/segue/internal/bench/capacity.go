package bench

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/client"
)

const (
	// HeapPercent is the share of a node's memory that GOMEMLIMIT allows.
	heapPercent = 85
	// CapacityTimeout bounds a restart and a rollout.
	capacityTimeout = time.Hour
)

// A durableCluster is a set of durable nodes with limited memory, called through their gateways.
type durableCluster struct {
	*bench

	group *group
	dir   string
	peak  uint64 // largest resident set of any node, in bytes
}

// durableCapacity fills a cluster in steps. After each step it kills all nodes with SIGKILL and times their
// restart. Finally it rolls out a new release and reads every process.
func (b *bench) durableCapacity(ctx context.Context) error {
	return b.withDataDir(func(dir string) error {
		return b.inGroup(ctx, func(ctx context.Context, g *group) error {
			if b.Memory > 0 {
				g.environ = []string{fmt.Sprintf("GOMEMLIMIT=%dMiB", b.Memory*heapPercent/100)}
			}

			c := &durableCluster{bench: b, group: g, dir: dir}
			if err := c.start(ctx, oldRelease, b.Nodes); err != nil {
				return err
			}

			if err := c.grow(ctx); err != nil {
				return err
			}

			return c.rollOut(ctx)
		})
	})
}

// start starts the nodes of a release. A node's data directory is named after its index in c.group.all, so a node
// restarted at the same index finds its data again.
func (c *durableCluster) start(ctx context.Context, release string, expect int) error {
	first := len(c.group.all)

	for i := range c.Nodes {
		dir := filepath.Join(c.dir, strconv.Itoa(first+i))
		if _, err := c.group.start(ctx, release, expect, "--data-dir", dir, "--durability", "sync"); err != nil {
			return err
		}
	}

	for _, p := range c.group.all[first:] {
		if err := c.group.readyWithin(ctx, p, capacityTimeout); err != nil {
			return err
		}
	}

	return nil
}

func (c *durableCluster) grow(ctx context.Context) error {
	var (
		filled    int
		filling   time.Duration
		perRecord []float64
	)

	for _, size := range slices.Compact([]int{max(c.Processes/10, 1), max(c.Processes/2, 1), c.Processes}) {
		c.note("  fill to %d processes", size)

		began := time.Now()
		if err := c.fill(ctx, filled, size); err != nil {
			return fmt.Errorf("fill: %w", err)
		}

		filled, filling = size, filling+time.Since(began)

		took, err := c.restart(ctx, size)
		if err != nil {
			return fmt.Errorf("restart with %d processes: %w", size, err)
		}

		c.note("  restarted in %.1f s; peak memory %d MiB", took.Seconds(), c.peak/mebibyte)
		c.report.add("capacity.restart."+strconv.Itoa(size), seconds, took.Seconds(),
			uint64(size), "processes, from the start of all nodes until every shard serves")
		perRecord = append(perRecord, took.Seconds()/float64(size))
	}

	n := uint64(c.Processes)
	c.report.add("capacity.fill.rate", perSecond, float64(n)/filling.Seconds(), n, "processes created through gateways")
	c.report.add("capacity.restart.to_linear", ratio, perRecord[len(perRecord)-1]/perRecord[0],
		n, "processes, restart time for each against that with a tenth")

	return nil
}

// restart kills all nodes and returns how long it takes until a process of every shard answers.
func (c *durableCluster) restart(ctx context.Context, size int) (time.Duration, error) {
	if err := c.samplePeakMemory(ctx); err != nil {
		return 0, err
	}

	byShard := map[segue.ShardID]int{}
	for i := 0; i < size && len(byShard) < c.Shards; i++ {
		byShard[segue.ShardOf(segue.Address{Kind: kind, Key: strconv.Itoa(i)}, uint32(c.Shards))] = i
	}

	c.group.processes.Close()
	c.group.http.CloseIdleConnections()
	c.group.all = nil

	began := time.Now()

	if err := c.start(ctx, oldRelease, c.Nodes); err != nil {
		return 0, err
	}

	err := c.verify(ctx, c.Shards, func(i int) int { return byShard[segue.ShardID(i)] })

	return time.Since(began), err
}

func (c *durableCluster) rollOut(ctx context.Context) error {
	c.note("  roll out")

	if err := c.start(ctx, newRelease, 0); err != nil {
		return err
	}

	operator, err := admin.NewClient(admin.ClientConfig{Addr: c.group.all[0].addrs.Admin})
	if err != nil {
		return err
	}
	defer operator.Close()

	began, n := time.Now(), uint64(c.Processes)
	s := site{admin: operator, targets: []*process{c.group.all[c.Nodes]}, timeout: capacityTimeout}

	ro, err := s.move(ctx, admin.StartRequest{}, func() {})
	if err != nil {
		return err
	}

	if ro.Ledger.Moved != n {
		return fmt.Errorf("the rollout has moved %d of %d processes", ro.Ledger.Moved, n)
	}

	c.report.add("capacity.rollout", seconds, time.Since(began).Seconds(), n, "processes")
	c.note("  read every process")

	began = time.Now()

	if err := c.verify(ctx, c.Processes, func(i int) int { return i }); err != nil {
		return err
	}

	c.report.add("capacity.read.rate", perSecond, float64(n)/time.Since(began).Seconds(), n, "processes read once through gateways")

	if err := c.samplePeakMemory(ctx); err != nil {
		return err
	}

	const of = "processes; the peak resident set of any node"

	c.report.add("capacity.memory", mebibytesOf, float64(c.peak)/mebibyte, n, of)
	if c.Memory > 0 {
		c.report.add("capacity.memory.to_limit", ratio, float64(c.peak)/mebibyte/float64(c.Memory), n, of)
	}

	return nil
}

func (c *durableCluster) samplePeakMemory(ctx context.Context) error {
	for _, p := range c.group.all {
		t, err := p.resourceUsage(ctx, "")
		if err != nil {
			return err
		}

		c.peak = max(c.peak, t.Peak)
	}

	return nil
}

func (c *durableCluster) fill(ctx context.Context, from, to int) error {
	return c.callEach(ctx, to-from, func(ctx context.Context, gateways *client.Client, i int) error {
		_, err := client.Method[fill, struct{}]{Kind: kind, Name: "fill"}.Call(ctx,
			gateways, strconv.Itoa(from+i), fill{int64(from + i), int64(c.Size)})

		return err
	})
}

// verify reads n processes and compares their content with what was written.
func (c *durableCluster) verify(ctx context.Context, n int, number func(int) int) error {
	return c.callEach(ctx, n, func(ctx context.Context, gateways *client.Client, i int) error {
		i = number(i)

		got, err := client.Method[inspect, digest]{Kind: kind, Name: "digest"}.Call(ctx, gateways, strconv.Itoa(i), inspect{})
		if want := newRecord(int64(i), c.Size); err == nil && got != want.digest() {
			err = fmt.Errorf("%s has another state than was written", addressOf(i))
		}

		return err
	})
}

func (c *durableCluster) callEach(ctx context.Context, n int, call func(context.Context, *client.Client, int) error) error {
	var gateways []*client.Client

	for _, p := range c.group.all[len(c.group.all)-c.Nodes:] {
		gateway, err := client.New(client.Config{Gateways: []string{p.addrs.Gateway}, Timeout: client.MaxTimeout})
		if err != nil {
			return err
		}

		gateways = append(gateways, gateway)
	}

	err := each(ctx, c.Remote, n, func(ctx context.Context, i int) error {
		// Retry after a timeout, because loading a shard from the store can take longer than a call may wait.
		for began := time.Now(); ; {
			if err := call(ctx, gateways[i%len(gateways)], i); !errors.Is(err, segue.ErrDeadline) || time.Since(began) > moveTimeout {
				return err
			}
		}
	})

	for _, gateway := range gateways {
		gateway.Close()
	}

	return err
}
