package demo

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
)

const stopTimeout = 60 * time.Second // for a node to hand over and exit

// A process is one node.
type process struct {
	*fleet.Node

	release string
}

// nodes manages the OS processes of a demonstration. It is not safe for concurrent use.
type nodes struct {
	*fleet.Fleet

	programs string
	builtin  []string // command that starts a node if programs is empty
	flags    []string // for every node
	environ  []string
	share    []string // CPU settings, which environ can override

	started map[string]int // number of nodes started, by release
	seeds   []*process     // the nodes that formed the cluster
}

// start starts n nodes of a release. They join the others, or form a cluster if
// there are none.
func (ns *nodes) start(n int, release string) ([]*process, error) {
	group := make([]*process, n)

	for i := range group {
		ns.started[release]++

		node, err := ns.NewNode(fmt.Sprintf("%s-%d", release, ns.started[release]))
		if err != nil {
			return nil, err
		}

		group[i] = &process{node, release}
	}

	var flags []string
	if len(ns.seeds) == 0 {
		flags, ns.seeds = []string{"--expect", strconv.Itoa(n)}, group
	}

	return group, ns.run(group, flags...)
}

// run starts the programs of new or exited nodes.
func (ns *nodes) run(group []*process, flags ...string) error {
	for _, p := range group {
		args := ns.command(p.release, slices.Concat(flags, ns.flags, ns.joinFlags(p)))
		if err := p.Start(fleet.Command{Args: args, Env: slices.Concat(ns.share, ns.environ), CleanEnv: true}); err != nil {
			return err
		}
	}

	return nil
}

func (ns *nodes) joinFlags(p *process) []string {
	var others []string

	for _, seed := range ns.seeds {
		if seed != p {
			others = append(others, seed.Addrs.Gossip)
		}
	}

	if len(others) == 0 {
		return nil
	}

	return []string{"--join", strings.Join(others, ",")}
}

// ready waits until the nodes in group pass their readiness probes, and the first seed lists them as able to own
// shards. Nodes of another release than the seeds' need only have started, because they stay unready until their rollout.
func (ns *nodes) ready(ctx context.Context, group []*process) error {
	poller := fleet.Poller{Timeout: time.Minute, Interval: 50 * time.Millisecond}

	for _, p := range group {
		err := poller.Until(ctx, "node "+p.Name+" is ready", func(ctx context.Context) error {
			if p.release != ns.seeds[0].release {
				return p.Probe(ctx, "/startupz")
			}

			return errors.Join(p.Probe(ctx, "/readyz"), p.Probe(ctx, "/readyz/handoff"))
		})
		if err != nil {
			return err
		}
	}

	seed := ns.seeds[0].Admin
	defer seed.Close()

	return poller.Until(ctx, "all nodes have joined", func(ctx context.Context) error {
		return fleet.Hosting(ctx, seed, group[0].release, len(group))
	})
}

// stop stops nodes together. All must exit without an error.
func (*nodes) stop(ctx context.Context, group []*process) error {
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()

	return fleet.Stop(ctx, group...)
}
