package cluster

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/voters"
)

// missesPerInquiry is the number of polls that a voter misses between two inquiries about it.
const missesPerInquiry = 4

// The bodies of opMissing. They are part of the wire format.
type (
	missingRequest struct {
		Node segue.NodeID `msgpack:"n"`
	}
	missingBody struct {
		For int64 `msgpack:"f"` // milliseconds
	}
)

var opMissing = op[missingRequest, missingBody]{code: codeMissing}

// serveMissing handles opMissing.
func (c *Cluster) serveMissing(_ context.Context, _ segue.NodeID, q *missingRequest) (*missingBody, error) {
	return &missingBody{For: missingFor(c.gossip.Members(), q.Node, time.Now()).Milliseconds()}, nil
}

// missingFor returns how long ago gossip lost the last run of a node, or 0 if the node is alive or unknown.
func missingFor(members []gossip.Member, node segue.NodeID, now time.Time) time.Duration {
	var since time.Time

	for i := range members {
		switch m := &members[i]; {
		case m.Node != node:
		case m.Status.Live():
			return 0
		case m.Since.After(since):
			since = m.Since
		}
	}

	if since.IsZero() {
		return 0
	}

	return now.Sub(since)
}

// markMissing presents the voters that have been missing for FenceAfter as fenced, in the view's copy of the table.
//
// A fence must outwait leases, so each leader counts a node's silence from its own election. While the quorum depends on
// a node in a crash loop, no leader lasts that long. Replacing a voter is safe at any time, so the silence that any node
// has seen is enough for it.
func (v *votersWork) markMissing(ctx context.Context, view *voters.View, timeout time.Duration, even bool) {
	maps.DeleteFunc(v.missing, func(id segue.NodeID, _ bool) bool { return v.progress[id].Missed == 0 })

	for _, s := range view.Servers {
		m, member := view.Table.Members[s.ID]
		missed := v.progress[s.ID].Missed

		if !s.Voter || !member || m.Fenced || missed == 0 {
			continue
		}

		// With an even number of voters, the next poll must not be delayed.
		if !v.missing[s.ID] && !even && missed%missesPerInquiry == 0 {
			v.missing[s.ID] = v.inquire(ctx, view, s.ID, timeout)
		}

		if v.missing[s.ID] {
			m.Fenced, m.Durable = true, true // it may return with its log, even without a disk
			view.Table.Members[s.ID] = m
		}
	}
}

// inquire reports whether a responding node has missed a voter for FenceAfter.
func (v *votersWork) inquire(ctx context.Context, view *voters.View, voter segue.NodeID, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	var (
		wg      sync.WaitGroup
		missing atomic.Bool
	)

	for _, s := range view.Servers {
		if v.progress[s.ID].Missed > 0 {
			continue
		}

		wg.Go(func() {
			if a, err := opMissing.ask(ctx, v.c, s.ID, &missingRequest{voter}); err == nil && a.For >= v.c.cfg.FenceAfter.Milliseconds() {
				missing.Store(true)
			}
		})
	}

	wg.Wait()

	return missing.Load()
}
