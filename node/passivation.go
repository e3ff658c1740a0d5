package node

import (
	"context"
	"sync"

	"github.com/segue-cluster/segue/cluster/ownership"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/node/internal/storage/durable"
)

// passivation takes idle durable processes out of memory and reads them back.
type passivation struct {
	passivator *durable.Passivator
	fetcher    *durable.Fetcher // nil if every process stays in memory
}

// planPassivation decides whether processes may leave memory. With a shared store, it also lists the kinds whose
// passive processes can move without being loaded, in the durability policy that the node sends to its peers.
func (n *Node) planPassivation() {
	s := &n.storage

	s.passivates = n.cfg.PassivateAfter > 0 || n.memory.Usage().Limit > 0
	if !s.passivates || s.policy.Storage != ownership.StorageShared {
		return
	}

	s.policy.Passive = map[string]durable.Schema{}

	for name, k := range n.kinds.Kinds {
		if s.policy.Of(name) != handoff.Volatile && k.MovesPassive() {
			s.policy.Passive[name] = durable.SchemaOf(k, n.cfg.Release)
		}
	}
}

// newPassivation builds passivation on the node's store.
func (n *Node) newPassivation() (p passivation) {
	left, fetched := n.metrics.ObservePassivation(func() int {
		if d := n.lifecycle.Driver(); d != nil {
			return d.Passive()
		}

		return 0
	})

	p.passivator = &durable.Passivator{
		Host: n.host, Started: n.lifecycle.Started, After: n.cfg.PassivateAfter, Left: left, Memory: n.memory,
	}

	if n.storage.passivates {
		p.fetcher = durable.NewFetcher(n.storage.writer, fetched)
	}

	return p
}

// start runs passivation in the background until ctx ends. The returned function waits until it has stopped.
func (p *passivation) start(ctx context.Context) (wait func()) {
	var group sync.WaitGroup

	if p.fetcher != nil {
		group.Go(func() { p.passivator.Run(ctx) })
		group.Go(func() { p.fetcher.Run(ctx) })
	}

	return group.Wait
}
