package health

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/text/phrase"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

const (
	// StallAfter is how long work may wait before the status is degraded.
	StallAfter = 5 * time.Second

	checkInterval    = time.Second
	announcementLife = 3 * checkInterval
)

// A Source observes one kind of waiting work on this node.
type Source struct {
	// Name identifies the source across nodes, and so is part of the wire format.
	Name string
	// Stalled describes the work that has waited for at least the given time, or returns "".
	Stalled func(ctx context.Context, least time.Duration) string
}

// A Report describes a node's stalled work, by the name of the source. It is part of the wire format.
type Report struct {
	Stalls map[string]string `msgpack:"s"`
}

// A Monitor finds work that is not being served, even if the ownership table looks healthy. While this node has
// such work, the monitor announces it to all members, so that each can answer a status request without asking its
// peers.
type Monitor struct {
	Cluster   *cluster.Cluster
	Lifecycle *lifecycle.State
	Peers     *peer.Client
	Sources   []Source

	own   atomic.Pointer[Report]
	heard peer.Announcements[Report]
}

// Run checks the sources until ctx is done.
func (m *Monitor) Run(ctx context.Context) {
	if m.Lifecycle.Wait(ctx) != nil {
		return
	}

	for announced := false; clock.Pause(ctx, checkInterval); {
		r := m.check(ctx)
		m.own.Store(r)

		if len(r.Stalls) > 0 || announced {
			m.announce(ctx, r)
		}

		announced = len(r.Stalls) > 0
	}
}

func (m *Monitor) check(ctx context.Context) *Report {
	ctx, cancel := context.WithTimeout(ctx, checkInterval)
	defer cancel()

	r := &Report{Stalls: map[string]string{}}

	for _, s := range m.Sources {
		if text := s.Stalled(ctx, StallAfter); text != "" {
			r.Stalls[s.Name] = codec.Clip(text)
		}
	}

	return r
}

// announce sends a report to all other members. It ignores errors: the next announcement replaces a lost one.
func (m *Monitor) announce(ctx context.Context, r *Report) {
	ctx, cancel := context.WithTimeout(ctx, checkInterval/2)
	defer cancel()

	var others []segue.NodeID

	m.Cluster.Table(func(t *ownership.Table) {
		for id, member := range t.Members {
			if id != m.Cluster.ID() && !member.Fenced {
				others = append(others, id)
			}
		}
	})

	_, _ = peer.All(ctx, others, func(ctx context.Context, _ int, to segue.NodeID) (*struct{}, error) {
		return OpStalls.Ask(ctx, m.Peers, to, r)
	})
}

// OpStalls is answered by [Monitor.Serve].
const OpStalls = peer.Op[Report, struct{}](peer.MethodStalls)

// Serve records the announcement of a peer.
func (m *Monitor) Serve(_ context.Context, from segue.NodeID, r *Report) (*struct{}, error) {
	m.heard.Put(from, *r, announcementLife)

	return &struct{}{}, nil
}

// Reasons returns a line for each source that has stalled work on any node.
func (m *Monitor) Reasons() []string {
	reports := m.heard.Current()
	if own := m.own.Load(); own != nil {
		reports[m.Cluster.ID()] = *own
	}

	type stall struct{ node, text string }

	bySource := map[string][]stall{}

	for node, r := range reports {
		for source, text := range r.Stalls {
			bySource[source] = append(bySource[source], stall{m.Peers.NameOf(node), text})
		}
	}

	var reasons []string

	for _, source := range slices.Sorted(maps.Keys(bySource)) {
		stalls := bySource[source]
		first := slices.MinFunc(stalls, func(a, b stall) int { return cmp.Compare(a.node, b.node) })

		where := first.node
		if len(stalls) > 1 {
			where += " and " + phrase.Plural(len(stalls)-1, "other node", "other nodes")
		}

		reasons = append(reasons, fmt.Sprintf("%s (seen on %s)", first.text, where))
	}

	return reasons
}
