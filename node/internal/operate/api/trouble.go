package api

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/peer"
	"github.com/segue-cluster/segue/node/internal/process/turnstats"
)

// A node with faulty processes, such as poisoned or stuck ones, announces their counts to all members after each
// scan, and once more when the faults are gone. Any node can thus answer a status request without asking a peer or
// the leader.
const (
	scanInterval     = 5 * time.Second
	announcementLife = 3 * scanInterval
	troubleTimeout   = 2 * time.Second // for an announcement, or the answer of a node
)

// WatchTrouble scans this node's processes for faults until ctx is done.
func (b *Backend) WatchTrouble(ctx context.Context) {
	if b.Lifecycle.Wait(ctx) != nil {
		return
	}

	for announced := false; clock.Pause(ctx, scanInterval); {
		counts := b.Stats.ScanFaults().Counts
		troubled := counts != turnstats.FaultCounts{}

		if troubled || announced {
			b.announce(ctx, &counts)
		}

		announced = troubled
	}
}

// announce sends the counts to all other members. It ignores errors: the next announcement replaces a lost one.
func (b *Backend) announce(ctx context.Context, counts *turnstats.FaultCounts) {
	others := b.membersWhere(func(m *ownership.Member) bool { return m.Node != b.Cluster.ID() })
	askEach(ctx, b.Peers, others, troubleTimeout, OpFaultCounts, counts, func(string, *struct{}) {})
}

// OpFaultCounts is answered by [Backend.ServeFaultCounts].
const OpFaultCounts = peer.Op[turnstats.FaultCounts, struct{}](peer.MethodFaultCounts)

// ServeFaultCounts records the announcement of a peer.
func (b *Backend) ServeFaultCounts(_ context.Context, from segue.NodeID, counts *turnstats.FaultCounts) (*struct{}, error) {
	b.announced.Put(from, *counts, announcementLife)

	return &struct{}{}, nil
}

// troubleCounts sums the latest counts of all nodes.
func (b *Backend) troubleCounts() admin.TroubleCounts {
	sum := admin.TroubleCounts(b.Stats.FaultCounts())

	for _, counts := range b.announced.Current() {
		addCounts(&sum, counts)
	}

	return sum
}

func addCounts(sum *admin.TroubleCounts, c turnstats.FaultCounts) {
	sum.Poisoned += c.Poisoned
	sum.Stuck += c.Stuck
	sum.FullMailboxes += c.FullMailboxes
	sum.DeadLetters += c.DeadLetters
}

// OpFaults is answered by [Backend.ServeFaults].
const OpFaults = peer.Op[struct{}, turnstats.FaultReport](peer.MethodFaults)

// ServeFaults scans this node's processes for a peer.
func (b *Backend) ServeFaults(ctx context.Context, _ *struct{}) (*turnstats.FaultReport, error) {
	if err := b.Lifecycle.Wait(ctx); err != nil {
		return nil, err
	}

	return b.Stats.ScanFaults(), nil
}

// Trouble implements [httpapi.AdminBackend].
func (b *Backend) Trouble(ctx context.Context) (t admin.Trouble) {
	t.Errors = askEach(ctx, b.Peers, b.hosts(), troubleTimeout, OpFaults,
		&struct{}{}, func(node string, r *turnstats.FaultReport) {
			addCounts(&t.Counts, r.Counts)
			t.More = t.More || r.More

			for _, f := range r.Faults {
				t.Faults = append(t.Faults, admin.Fault{Type: f.Type, Process: f.Process, Node: node, Detail: f.Detail, Stack: f.Stack})
			}
		})

	order := []admin.FaultType{admin.FaultPoisoned, admin.FaultStuck, admin.FaultMailboxFull, admin.FaultDeadLetters}
	slices.SortStableFunc(t.Faults, func(a, b admin.Fault) int {
		return cmp.Or(cmp.Compare(slices.Index(order, a.Type), slices.Index(order, b.Type)), cmp.Compare(a.Process, b.Process))
	})

	return t
}

// hosts returns the members that can have processes, sorted by name.
func (b *Backend) hosts() []ownership.Member {
	return b.membersWhere(func(m *ownership.Member) bool { return m.Hosting })
}

// membersWhere returns the matching members that are not fenced, sorted by name.
func (b *Backend) membersWhere(match func(*ownership.Member) bool) (list []ownership.Member) {
	b.Cluster.Table(func(t *ownership.Table) { list = slices.Collect(maps.Values(t.Members)) })
	list = slices.DeleteFunc(list, func(m ownership.Member) bool { return m.Fenced || !match(&m) })
	slices.SortFunc(list, func(a, b ownership.Member) int { return cmp.Compare(a.Name, b.Name) })

	return list
}

// askEach sends a request to all members at once. It calls use for each answer, one at a time and in the order of
// members, and returns an error text for each member that gave none.
func askEach[Q, A any](
	ctx context.Context, peers *peer.Client, members []ownership.Member, timeout time.Duration, op peer.Op[Q, A], request *Q,
	use func(node string, answer *A),
) (failures []string) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	errs := make([]error, len(members))
	answers, _ := peer.All(ctx, members, func(ctx context.Context, i int, m ownership.Member) (a *A, _ error) {
		a, errs[i] = op.Ask(ctx, peers, m.Node, request)

		return a, errs[i]
	})

	for i, err := range errs {
		if err == nil {
			use(members[i].Name, answers[i])
		} else {
			failures = append(failures, err.Error())
		}
	}

	return failures
}
