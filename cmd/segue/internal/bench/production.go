package bench

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
)

const (
	productionNodes = 3
	// The stages and the bake are shortened to waitPerCart, in which the nodes can still copy the backup, as in their default minute.
	waitPerCart = 50 * time.Microsecond
	// The nodes have settled once they use, for quietInterval, less than quietShare of a CPU more than while they were empty.
	quietInterval = 2 * time.Second
	quietShare    = 0.2
)

// The ways to deploy, as they appear in the names of figures.
const (
	withRollout = "rollout" // the new nodes turn ready after an automatic rollout
	withSignal  = "sigterm" // they turn ready without any check, and the old nodes move the state when they stop
)

// A production is a cluster with the settings of the production guide, and one deploy on it.
type production struct {
	*group

	name, way  string // name is the prefix of the figures
	dir        string
	wait       time.Duration // for each stage, and for the bake
	idle       float64       // the CPUs that the old nodes used while they were empty
	old, fresh []*process
	customer   *customer
	admin      *admin.Client // connected to a node that stays
}

// wholeDeploys measures each way to deploy.
func (b *bench) wholeDeploys(ctx context.Context) error {
	for _, way := range []string{withRollout, withSignal} {
		if err := b.wholeDeploy(ctx, way); err != nil {
			return fmt.Errorf("deploy by %s: %w", way, err)
		}
	}

	return nil
}

func (b *bench) wholeDeploy(ctx context.Context, way string) error {
	name := "deploy." + way
	b.note("  deploying %d carts: %s", b.Processes, name)

	return b.withDataDir(func(dir string) error {
		return b.inGroup(ctx, func(ctx context.Context, g *group) error {
			g.workload = gatedCarts
			p := &production{group: g, name: name, way: way, dir: dir, wait: time.Duration(b.Processes) * waitPerCart}

			defer p.close()

			if err := b.populate(ctx, p); err != nil {
				return err
			}
			defer p.customer.http.CloseIdleConnections()

			if err := b.timeDeploy(ctx, p); err != nil {
				return err
			}

			return p.customer.verify(ctx)
		})
	})
}

// startNodes starts the nodes of a release.
func (p *production) startNodes(ctx context.Context, release string, expect int, flags ...string) ([]*process, error) {
	list := make([]*process, productionNodes)

	if p.way == withSignal {
		flags = append(flags, "--auto-rollout=false", "--rollout-gates", "none")
	}

	for i := range list {
		dir, err := os.MkdirTemp(p.dir, "node-")
		if err != nil {
			return nil, fmt.Errorf("create a directory: %w", err)
		}

		list[i], err = p.start(ctx, release, expect, append([]string{
			"--production", "--durability", "async", "--data-dir", filepath.Join(dir, "data"), "--pack-idle=false",
			"--rollout-stage-time", p.wait.String(), "--rollout-bake", p.wait.String(),
		}, flags...)...)
		if err != nil {
			return nil, err
		}
	}

	p.close()

	var err error

	p.admin, err = admin.NewClient(admin.ClientConfig{Addr: list[0].addrs.Admin})

	return list, err
}

func (p *production) close() {
	if p.admin != nil {
		p.admin.Close()
	}
}

func (p *production) awaitReady(ctx context.Context, nodes []*process) error {
	for _, n := range nodes {
		if err := p.ready(ctx, n); err != nil {
			return err
		}
	}

	return nil
}

// populate starts the old nodes and creates the carts.
func (b *bench) populate(ctx context.Context, p *production) (err error) {
	p.old, err = p.startNodes(ctx, oldRelease, productionNodes, "--shards", strconv.Itoa(b.Shards))
	if err == nil {
		err = p.awaitReady(ctx, p.old)
	}

	if err == nil {
		p.idle, err = cpusInUse(ctx, p.old)
	}

	if err != nil {
		return err
	}

	p.customer = newCustomer(b.Processes, b.Size, p.old)
	if err := p.customer.fill(ctx); err != nil {
		return fmt.Errorf("create carts: %w", err)
	}

	if err := p.settle(ctx, p.old); err != nil {
		return err
	}

	return b.addResident(ctx, p.name+".import.memory", p.old, "carts, as the peak resident memory of the nodes that created them")
}

// settle waits until all carts are mirrored, and the nodes have done the work that they deferred.
func (p *production) settle(ctx context.Context, nodes []*process) error {
	return fleet.Poller{Timeout: moveTimeout, Interval: watchEvery}.Until(ctx, "the nodes have settled", func(ctx context.Context) error {
		share, err := cpusInUse(ctx, nodes)
		if err != nil {
			return err
		}

		if share > p.idle+quietShare {
			return fmt.Errorf("they use %.2f CPUs", share)
		}

		return allMirrored(ctx, p.admin, carts, p.customer.carts)
	})
}

// cpusInUse measures how many CPUs the nodes use during quietInterval.
func cpusInUse(ctx context.Context, nodes []*process) (float64, error) {
	before, err := cpuOf(ctx, nodes, "")
	if err == nil {
		err = wait(ctx, quietInterval)
	}

	if err != nil {
		return 0, err
	}

	after, err := cpuOf(ctx, nodes, "")

	return (after - before).Seconds() / quietInterval.Seconds(), err
}

func (b *bench) addResident(ctx context.Context, name string, nodes []*process, of string) error {
	var sum uint64

	for _, n := range nodes {
		usage, err := n.resourceUsage(ctx, "")
		if err != nil {
			return err
		}

		sum += usage.Peak
	}

	b.report.add(name, bytesEach, float64(sum)/float64(b.Processes), uint64(b.Processes), of)

	return nil
}

// timeDeploy starts the new nodes, stops the old ones once those are ready, and reports the cost.
func (b *bench) timeDeploy(ctx context.Context, p *production) error {
	before, err := cpuOf(ctx, p.old, "")
	if err != nil {
		return err
	}

	t := &timeline{bench: b, production: p}

	_, err = underClient(ctx, func(int) error { return t.write(ctx) }, func() error { return t.run(ctx) })
	if err == nil {
		err = p.settle(ctx, p.fresh)
	}

	if err == nil {
		err = t.enter(ctx, "")
	}

	if err != nil {
		return err
	}

	cpu, err := cpuOf(ctx, p.fresh, "")
	if err != nil {
		return err
	}

	for n := range slices.Values(p.old) {
		cpu += n.CPUTime()
	}

	t.report()
	b.report.add(p.name+".cpu", seconds, (cpu - before).Seconds(), uint64(b.Processes), "carts, on all nodes, until they have settled")

	return b.addResident(ctx, p.name+".memory", p.fresh, "carts, as the peak resident memory of the new nodes")
}
