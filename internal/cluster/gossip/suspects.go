package gossip

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
)

// maxAsked limits the suspects that are pinged concurrently.
const maxAsked = 64

// askSuspects keeps pinging the members that missed this node's probe, until they answer or are declared failed.
// Memberlist would probe them again only after all other members, which takes minutes with a hundred nodes.
func (g *Gossip) askSuspects(ctx context.Context, list memberList) {
	for clock.Pause(ctx, g.cfg.Timing.ProbeInterval) {
		var asking sync.WaitGroup

		for _, m := range g.table.suspects() {
			asking.Go(func() {
				name := gossipName(m.Name, m.Start)
				if _, err := list.Ping(name, net.UDPAddrFromAddrPort(m.GossipAddr)); err == nil {
					g.table.answered(name, time.Now())
				}
			})
		}

		asking.Wait()
	}
}

// suspects returns the members whose last probe by this node went unanswered, at
// most maxAsked of them.
func (t *table) suspects() []Member {
	t.mu.Lock()
	defer t.mu.Unlock()

	var list []Member

	for _, r := range t.records {
		if r.suspect && len(list) < maxAsked {
			list = append(list, r.Member)
		}
	}

	return list
}
