package preflight

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

// The bodies of [OpStranded]. They are part of the wire format.
type (
	// A StrandedRequest describes a joining release.
	StrandedRequest struct {
		Kinds   []string     `msgpack:"k"`
		Catalog peer.Catalog `msgpack:"c"`
	}
	// The StrandedResponse has the pending work for which that release has no handler, by [peer.MessageName].
	StrandedResponse struct {
		Messages map[string]Stranded `msgpack:"m"`
	}
	// Stranded counts timers and undelivered messages, and names a process that holds one.
	Stranded struct {
		Count   uint64 `msgpack:"n"`
		Example string `msgpack:"e"`
	}
)

// OpStranded is answered by [Compatibility.ServeStranded].
const OpStranded = peer.Op[StrandedRequest, StrandedResponse](peer.MethodStranded)

// ServeStranded finds this node's pending work for handlers that a release has dropped from its kinds.
func (c *Compatibility) ServeStranded(_ context.Context, q *StrandedRequest) (*StrandedResponse, error) {
	type message struct{ kind, name string }

	dropped := map[message]*Stranded{}

	c.EachMessage(func(kind, name string, _ schema.Version) {
		if _, kept := q.Catalog.Heads[peer.MessageName(kind, name)]; !kept && slices.Contains(q.Kinds, kind) {
			dropped[message{kind, name}] = &Stranded{}
		}
	})

	a := &StrandedResponse{Messages: map[string]Stranded{}}
	if len(dropped) == 0 {
		return a, nil
	}

	c.eachPending(func(holder segue.Address, kind, name string) {
		s := dropped[message{kind, name}]
		if s == nil {
			return
		}

		s.Count++
		if s.Count == 1 {
			s.Example = holder.String()
		}
	})

	for m, s := range dropped {
		if s.Count > 0 {
			a.Messages[peer.MessageName(m.kind, m.name)] = *s
		}
	}

	return a, nil
}

// eachPending visits the pending timers and undelivered messages on this node. That includes the timers of
// processes that arrived in a block and are still encoded in it, which the host does not know.
func (c *Compatibility) eachPending(visit func(holder segue.Address, kind, name string)) {
	c.Host.EachPending(visit)

	d := c.Preflight.Lifecycle.Driver()
	if d == nil {
		return
	}

	for shard := range segue.ShardID(c.Cluster.Shards()) {
		d.EachMember(shard, func(addr segue.Address, _ int, timers []handoff.Timer) {
			for i := range timers {
				visit(addr, addr.Kind, timers[i].Body.Name)
			}
		})
	}
}

// stranded returns why this release would leave timers or sent messages of the owners without a
// handler, "" if it would not.
func (c *Compatibility) stranded(ctx context.Context, owners []ownership.Member) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()

	restarted := c.Preflight.Consent.Accepted() // a restart ends these kinds' timers, so they need no handler
	q := &StrandedRequest{Kinds: slices.Sorted(maps.Keys(c.Kinds)), Catalog: *c.Catalogs.Own()}
	q.Kinds = slices.DeleteFunc(q.Kinds, func(kind string) bool { return slices.Contains(restarted, kind) })

	answers, err := peer.All(ctx, owners, func(ctx context.Context, _ int, m ownership.Member) (*StrandedResponse, error) {
		return OpStranded.Ask(ctx, c.Peers, m.Node, q)
	})

	sum := map[string]Stranded{}

	for _, a := range slices.DeleteFunc(answers, func(a *StrandedResponse) bool { return a == nil }) {
		for name, s := range a.Messages {
			sum[name] = Stranded{Count: sum[name].Count + s.Count, Example: s.Example}
		}
	}

	// This release drops the presence timers that it cannot handle. Owners report them like any other.
	for _, kind := range q.Kinds {
		delete(sum, peer.MessageName(kind, image.PresenceTick))
	}

	if len(sum) == 0 {
		return "", err
	}

	name := slices.Min(slices.Collect(maps.Keys(sum)))

	return fmt.Sprintf("timers or sent messages wait for %s, which it does not define (%d, such as in %s); keep the handler "+
		"until none is left, or declare its old name with node.RenamedFrom", name, sum[name].Count, sum[name].Example), nil
}

// returns reports whether moving from an owner's release to this one is a rollback. Pending work of the newer release must not
// block that.
func (c *Compatibility) returns(owner ownership.Member) (precedes bool) {
	c.Cluster.Table(func(t *ownership.Table) { precedes = Returns(t, owner.Release, c.Name.Release) })

	return precedes
}

// Returns reports whether moving between two releases is a rollback, judging by the rollout history or the version numbers.
func Returns(t *ownership.Table, from, to string) bool {
	return knownOlder(to, from) || slices.ContainsFunc(t.Rollouts, func(ro ownership.Rollout) bool {
		return ro.From == to && ro.To == from && ro.Undoes == 0
	})
}
