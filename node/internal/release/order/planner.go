package order

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/base/clustertime"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/node/internal/core/contract"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

const (
	// For this long, a call shows that its handler is in use.
	recently = 10 * time.Minute
	// A node that does not respond must not delay the release that repairs it.
	peerTimeout = 3 * time.Second
)

// A Planner gathers the [Facts] of rollouts.
type Planner struct {
	Cluster   *cluster.Cluster
	Peers     *peer.Client
	Contracts *peer.Contracts
	Kinds     map[string]*kind.Kind
	Now       func() clustertime.Instant
	// Clients reports whether this node passes clients, and whether it takes them as the target of a rollout.
	Clients func() (passes, takes bool)
	// Fits reports whether the nodes of a release have the memory for all shards.
	Fits func(ctx context.Context, release string) bool
	// Returns reports whether moving between two releases is a rollback, and Exempt whether a release must not be refused.
	Returns func(from, to string) bool
	Exempt  func(release string) bool
}

// The bodies of [OpUse]. They are part of the wire format.
type (
	// UseRequest has no fields.
	UseRequest struct{}
	// UseResponse describes the callers of a node.
	UseResponse struct {
		Passes bool     `msgpack:"p"`
		Takes  bool     `msgpack:"t"`
		Called []string `msgpack:"c"` // handlers and streams, as "kind.name"
	}
)

// OpUse is answered by [Planner.ServeUse].
const OpUse = peer.Op[UseRequest, UseResponse](peer.MethodUse)

// ServeUse lists the handlers and streams that this node has used recently. Calls before the end of the previous deployment may have
// served the release that it replaced, and do not count.
func (p *Planner) ServeUse(context.Context, *UseRequest) (*UseResponse, error) {
	window := recently

	p.Cluster.Table(func(t *ownership.Table) {
		for i := range t.Rollouts {
			if ro := &t.Rollouts[i]; ro.Phase == ownership.Completed {
				window = min(window, time.Duration(p.Now().UnixMilli()-ro.Updated)*time.Millisecond)
			}
		}
	})

	a := &UseResponse{}
	a.Passes, a.Takes = p.Clients()

	for _, k := range p.Kinds {
		a.Called = append(a.Called, k.InUse(time.Now().Add(-window))...)
	}

	return a, nil
}

// Plan returns the ordering of the rollout that a command would start, and why it must not start, or "". A restart ends the
// processes of the given kinds, so their handlers are not compared. An automatic rollout expects replicas nodes; any other has 0.
func (p *Planner) Plan(
	ctx context.Context, start *ownership.RolloutStart, replicas int, canary bool, restart []string,
) (notes.Ordering, string) {
	old, next := p.Contracts.OfRelease(start.From), p.Contracts.OfRelease(start.To)
	if old == nil || next == nil {
		return notes.Ordering{}, ""
	}

	f := &Facts{
		From: start.From, To: start.To, Added: without(next.Beyond(old), restart), Removed: without(old.Beyond(next), restart),
		Stages: start.Stages, Waits: start.StageTime != 0, Held: canary || start.StageTime == ownership.StageHold,
		Returns: start.Undoes != 0 || p.Returns(start.From, start.To), Exempt: p.Exempt(start.To), NoBake: start.Bake == 0,
	}
	if f.Added == nil && f.Removed == nil {
		return notes.Ordering{}, ""
	}

	if _, nodes := p.Peers.SplitByRelease(f.To); len(nodes) < replicas {
		f.Surge, f.Roomy = max(1, all*len(nodes)/replicas), p.Fits(ctx, f.To)
	}

	p.survey(ctx, f)

	o, refusal := Decide(f)
	o.Request = start.Request

	return o, refusal
}

func without(g contract.Gap, kinds []string) contract.Gap {
	maps.DeleteFunc(g, func(name string, _ contract.Lack) bool {
		kindName, _, _ := strings.Cut(name, ".")

		return slices.Contains(kinds, kindName)
	})

	if len(g) == 0 {
		return nil
	}

	return g
}

// survey adds what the members report.
func (p *Planner) survey(ctx context.Context, f *Facts) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()

	var members []ownership.Member

	p.Cluster.Table(func(t *ownership.Table) { members = slices.Collect(maps.Values(t.Members)) })
	members = slices.DeleteFunc(members, func(m ownership.Member) bool { return m.Fenced })

	answers, _ := peer.All(ctx, members, func(ctx context.Context, _ int, m ownership.Member) (*UseResponse, error) {
		return OpUse.Ask(ctx, p.Peers, m.Node, &UseRequest{})
	})

	passes, takes := false, false

	for i, a := range answers {
		switch release := members[i].Release; {
		case a == nil: // it is restarting; the other release then decides
			passes = passes || release == f.From
		case release == f.From:
			passes, f.Called = passes || a.Passes, append(f.Called, a.Called...)
		case release == f.To:
			takes = takes || a.Takes
		}
	}

	f.Passes = passes && takes
}
