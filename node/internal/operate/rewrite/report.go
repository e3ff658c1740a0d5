package rewrite

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/node/internal/core/peer"
)

// StoredVersions sums the counts of all owners.
func (s *Service) StoredVersions(ctx context.Context) (report admin.StoredVersions, _ error) {
	if err := s.Lifecycle.WaitFor(ctx, askTimeout); err != nil {
		return report, err
	}

	hosts, err := s.hostSchemas(ctx)
	if err != nil {
		report.Problems = strings.Split(err.Error(), "\n")
	}

	kinds := kindsOf(hosts)

	for name, versions := range s.gather(ctx, &report) {
		if kinds[name] == nil { // a removed kind
			kinds[name] = &admin.StoredKind{Kind: name}
		}

		for _, v := range slices.Sorted(maps.Keys(versions)) {
			k := kinds[name]
			k.Versions = append(k.Versions, admin.StoredVersion{Version: uint32(v), Processes: versions[v]})
			k.Needed = min(k.Needed, uint32(v))
		}
	}

	for _, name := range slices.Sorted(maps.Keys(kinds)) {
		if err != nil || report.Uncounted > 0 {
			kinds[name].Needed = 0
		}

		report.Kinds = append(report.Kinds, *kinds[name])
	}

	return report, nil
}

// gather asks the hosts for their counts, and notes in the report what is missing.
func (s *Service) gather(ctx context.Context, report *admin.StoredVersions) counts {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	members, _ := s.Peers.SplitByRelease("")

	answers, err := peer.All(ctx, members, func(ctx context.Context, _ int, m ownership.Member) (*CensusResponse, error) {
		return OpCensus.Ask(ctx, s.Peers, m.Node, &CensusRequest{})
	})
	if err != nil {
		report.Problems = append(report.Problems, strings.Split(err.Error(), "\n")...)
	}

	sum, counted := counts{}, map[segue.ShardID]bool{}

	for i, a := range answers {
		if a == nil {
			continue
		}

		if a.Problem != "" {
			report.Problems = append(report.Problems, members[i].Name+": "+a.Problem)
		}

		for _, shard := range a.Shards {
			counted[shard] = true
		}

		sum.merge(a.Counts)
		report.AgeMS = max(report.AgeMS, a.AgeMS)
	}

	report.Uncounted = int(s.Cluster.Shards()) - len(counted)

	return sum
}

// kindsOf returns the versions of each kind that the hosts support and run.
func kindsOf(hosts [][]schema.Manifest) map[string]*admin.StoredKind {
	kinds := map[string]*admin.StoredKind{}

	for _, m := range slices.Concat(hosts...) {
		oldest, head := uint32(m.Oldest), uint32(m.Head)

		switch k := kinds[m.Kind]; {
		case strings.Contains(m.Kind, "."): // a message or reply
		case k == nil:
			kinds[m.Kind] = &admin.StoredKind{Kind: m.Kind, Oldest: oldest, Head: head, Needed: head, Versions: []admin.StoredVersion{}}
		default:
			k.Oldest, k.Head = min(k.Oldest, oldest), max(k.Head, head)
			k.Needed = min(k.Needed, head)
		}
	}

	return kinds
}
