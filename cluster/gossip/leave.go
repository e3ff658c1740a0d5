package gossip

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/segue-cluster/segue/internal/clock"
)

// Memberlist sends a broadcast several times, which takes as many rounds of gossip in a small cluster.
// It also attaches broadcasts to pings, so a leaving node pings its peers instead of waiting.
const (
	pingGap    = time.Millisecond
	maxPinged  = 64                 // peers; in a larger cluster, gossip carries the announcement
	leavePings = 4 * retransmitMult // enough for a broadcast among [MaxMembers]
)

// queueMeta broadcasts the meta without waiting.
func queueMeta(list *memberlist.Memberlist) { _ = list.UpdateNode(time.Nanosecond) }

func ping(list *memberlist.Memberlist, m Member) {
	_, _ = list.Ping(gossipName(m.Name, m.Start), net.UDPAddrFromAddrPort(m.GossipAddr)) // gossip repeats what is lost
}

// leave announces the leave in the meta first, because memberlist's event is the same for a failure.
func (g *Gossip) leave(ctx context.Context, list *memberlist.Memberlist) {
	peers := slices.DeleteFunc(g.Members(), func(m Member) bool { return m.Self || !m.Status.Live() })
	err := g.announceLeave(ctx, list, peers)

	if staying := slices.DeleteFunc(slices.Clone(peers), func(m Member) bool { return m.Status != StatusAlive }); len(staying) > 0 {
		peers = staying
	}

	var pinging sync.WaitGroup
	defer pinging.Wait()

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	pinging.Go(func() {
		for i := 0; i < leavePings && len(peers) > 0 && clock.Pause(ctx, pingGap); i++ {
			go ping(list, peers[i%len(peers)]) // ends within the probe timeout
		}
	})

	if err := errors.Join(err, list.Leave(leaveTimeout)); err != nil {
		g.log.LogAttrs(ctx, slog.LevelDebug, "timed out broadcasting the leave message", slog.Any("error", err))
	}
}

// announceLeave tells each peer directly: the leave replaces the announcement in the queues of relaying peers.
func (g *Gossip) announceLeave(ctx context.Context, list *memberlist.Memberlist, peers []Member) error {
	meta := g.Meta()
	meta.Flags |= FlagLeaving

	if err := g.setMeta(meta); err != nil {
		return err
	}

	if len(peers) == 0 || len(peers) > maxPinged {
		return list.UpdateNode(announceTimeout)
	}

	var acks sync.WaitGroup
	defer acks.Wait()

	for _, m := range peers {
		queueMeta(list)

		if m.Status == StatusAlive {
			acks.Go(func() { ping(list, m) })
		} else {
			go ping(list, m) // it may be gone already
		}

		clock.Pause(ctx, pingGap)
	}

	return nil
}
