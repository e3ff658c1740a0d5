package gossip

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
)

// Memberlist completes a broadcast only after sending it several times, which takes several gossip intervals in a
// small cluster. It also attaches pending broadcasts to pings, so a leaving node pings its peers to finish sooner.
const (
	pingGap    = time.Millisecond
	maxPinged  = 64                 // most peers to ping individually; with more, regular gossip spreads FlagLeaving
	leavePings = 4 * retransmitMult // covers all retransmissions of one broadcast, even with [MaxMembers] members
)

// queueMeta broadcasts the meta without waiting. Like memberlist's UpdateNode, it is not safe for concurrent use.
func queueMeta(list memberList) { _ = list.UpdateNode(time.Nanosecond) }

func ping(list memberList, m Member) {
	// If the ping fails, regular gossip delivers the broadcast.
	_, _ = list.Ping(gossipName(m.Name, m.Start), net.UDPAddrFromAddrPort(m.GossipAddr))
}

// leave announces [FlagLeaving] in this node's metadata, and then leaves memberlist. Peers need the flag to tell a
// leave from a failure, because memberlist reports both with the same event.
func (g *Gossip) leave(ctx context.Context, list memberList) {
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

// announceLeave sets [FlagLeaving] and sends it to each peer directly. Relaying is unreliable here, because the
// leave message that follows evicts the announcement from the peers' broadcast queues.
func (g *Gossip) announceLeave(ctx context.Context, list memberList, peers []Member) error {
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
			go ping(list, m) // do not wait for a peer that may be gone already
		}

		clock.Pause(ctx, pingGap)
	}

	return nil
}
