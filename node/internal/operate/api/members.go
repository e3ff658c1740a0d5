package api

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/membership"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

// Members implements [httpapi.AdminBackend].
func (b *Backend) Members(ctx context.Context) []admin.Member {
	return b.withStandings(membersOf(b.flagSlow(b.Cluster.Survey(ctx)), b.Cluster.Counts(ctx)))
}

// member returns the member with the given ID.
func (b *Backend) member(ctx context.Context, node segue.NodeID) (admin.Member, error) {
	for _, m := range b.Members(ctx) {
		if m.ID == node {
			return m, nil
		}
	}

	return admin.Member{}, fmt.Errorf("node %s is not a member: %w", node, segue.ErrNotFound)
}

func membersOf(members []membership.Member, processes map[segue.NodeID]uint64) []admin.Member {
	list := make([]admin.Member, 0, len(members))

	for i := range members {
		m := memberOf(&members[i])
		m.Processes = processes[m.ID]
		list = append(list, m)
	}

	slices.SortStableFunc(list, func(a, b admin.Member) int { return cmp.Compare(a.Node, b.Node) })

	return list
}

// placed names a member and its machine.
func placed(m *membership.Member) string { return phrase.Placed(new(memberOf(m))) }

func memberOf(m *membership.Member) admin.Member {
	out := admin.Member{
		Node: m.Node.String(), ID: m.Node, Incarnation: m.Inc, Status: admin.MemberStatus(m.Status()), Release: m.Release,
		Shards: m.Shards, Hosting: m.Hosting, Draining: m.Draining, Raft: admin.RaftRole(m.Raft),
		Addrs: admin.Addrs(m.Addrs), Host: m.Host, Zone: m.Profile.Zone, Machine: m.Profile.Machine, Since: m.Since,
		State: m.State(), Gossip: admin.MemberStatus(m.Gossip.String()), Lease: leaseOf(m), Arriving: m.Arriving,
		GivenUpInMS: m.GivenUpIn.Milliseconds(), Flags: []admin.Flag{},
	}

	if m.Name != (segue.NodeName{}) {
		out.Node = m.Name.String()
	}

	if m.Lease != nil {
		out.SilentMS = m.Lease.Silent.Milliseconds()
	}

	var notes []string

	for _, f := range m.Flags {
		out.Flags = append(out.Flags, admin.Flag{Code: string(f.Code), Text: f.Text})
		notes = append(notes, f.Text)
	}

	out.Note = strings.Join(notes, "; ")

	return out
}

func leaseOf(m *membership.Member) admin.LeaseState {
	switch {
	case m.Inc == 0 || m.Fenced:
		return admin.LeaseNone
	case m.Lease == nil:
		return admin.LeaseUnknown
	case m.Lease.Runs:
		return admin.LeaseRuns
	}

	return admin.LeaseOver
}

// Versions implements [httpapi.AdminBackend]. It assumes that all nodes of a release have the same schemas, which is
// checked before each rollout.
func (b *Backend) Versions(ctx context.Context) []admin.ReleaseVersions {
	members, _ := b.Peers.SplitByRelease("")
	heads := map[string]map[string]uint32{}

	editions, _ := b.Preflight.Editions(ctx, members) // nodes that do not respond are left out
	for _, e := range editions {
		if heads[e.Release] == nil {
			heads[e.Release] = map[string]uint32{}
		}

		for _, m := range e.Manifests {
			heads[e.Release][m.Kind] = max(heads[e.Release][m.Kind], uint32(m.Head))
		}
	}

	var list []admin.ReleaseVersions

	for _, r := range b.Status().Releases {
		list = append(list, admin.ReleaseVersions{Release: r, Versions: heads[r.Release]})
	}

	return list
}
