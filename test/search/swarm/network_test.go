//go:build scenarios

package swarm_test

import (
	"context"
	"errors"
	"net"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

func withNetworkMistakes(p plan) plan {
	p, _ = withStep(p, 7, action{name: "rejected link", run: (*world).rejectLink, applies: func(s setup) bool { return s.Nodes == 3 }})
	p, _ = withStep(p, 16, action{name: "second cluster", run: (*world).formSecondCluster})

	return p
}

func (w *world) networkHost(m *machine) *memnet.Host {
	ip, _, err := net.SplitHostPort(w.cluster.Addr(m.name))
	w.must(err)

	return memnet.Of(w.cluster).Host(ip)
}

// rejectLink puts a firewall that sends resets between two machines. The third machine relays their traffic, so this fault
// alone must neither make a node exit nor lose a write.
func (w *world) rejectLink() {
	pair := w.victims(w.rand, 2)
	a, b := w.networkHost(pair[0]), w.networkHost(pair[1])

	w.notef("reject connections between %v", pair)
	memnet.Of(w.cluster).Reject(a, b)
	w.sleep(2 * fenceAfter)
	w.mayStrike(1)
	w.sleep(time.Second)
	memnet.Of(w.cluster).Heal(a, b)
}

// launchStrays starts three nodes behind a partition, which ignore that their seed in the cluster is silent.
func (w *world) launchStrays() []*seguetest.Node {
	var (
		hosts []*memnet.Host
		nodes []*seguetest.Node
	)

	strays := []*machine{{name: "stray1"}, {name: "stray2"}, {name: "stray3"}}
	for _, m := range strays {
		hosts = append(hosts, w.networkHost(m))
	}

	memnet.Of(w.cluster).Partition(hosts...)

	for _, m := range strays {
		m.release, m.expect = w.release, len(strays)
		m.release.storage = w.leastStorage()
		w.replaceDisk(m)

		cfg := w.config(m, &run{name: m.name, release: m.release})
		cfg.Join = []string{w.cluster.Addr(strays[0].name), w.cluster.Addr(pick(w.rand, w.machines...).name)}
		cfg.IgnoreSilentSeeds = true
		nodes = append(nodes, w.cluster.Launch(cfg))
	}

	return nodes
}

// formSecondCluster requires that a second cluster yields, and that the first one stays ready, also after a fault.
func (w *world) formSecondCluster() {
	w.notef("form a second cluster")
	strays := w.launchStrays()
	n := pick(w.rand, strays...)

	w.await("the second cluster to form", func() error { return w.aside(callTimeout, n.Ready) })
	w.cluster.Heal()

	w.await("the second cluster to yield", func() error {
		err := w.aside(callTimeout, n.Ready)

		return unless(err != nil && strings.Contains(err.Error(), "a second cluster"), "its readiness is %v", err)
	})

	address := pick(w.rand, w.clients.accounts...)

	err := w.aside(callTimeout, func(ctx context.Context) error {
		_, err := node.Call[statement](ctx, n.Node, address, readAll{})

		return err
	})
	if !errors.Is(err, segue.ErrRetry) {
		w.violatef("second cluster", "a call returned %v, want %v", err, segue.ErrRetry)
	}

	w.mayStrike(1)
	w.awaitHealed()
	w.awaitReady(w.machines...)
	w.cluster.Kill(strays...)
	w.restClients(gossip.ForeignRetention)
}
