package api

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/cluster/membership"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/text/phrase"
	"github.com/segue-cluster/segue/internal/text/remedy"
)

// checkAvailability adds the faults to a status that its shard counts do not show.
func checkAvailability(s *admin.Status, c *cluster.Cluster) {
	var (
		unserved map[string]int
		draining bool // a shard waits for a drain
	)

	absent := c.Absent()
	c.Table(func(t *ownership.Table) {
		unserved = unservedByOwner(t, absent)
		draining = slices.ContainsFunc(t.Shards, func(s ownership.Shard) bool { return t.Members[s.Owner].Draining })
	})

	for _, owner := range slices.Sorted(maps.Keys(unserved)) {
		worsen(s, admin.Unavailable, nextMembers, fmt.Sprintf("%s not served: owner %s is stopped, unreachable or without a lease",
			phrase.Plural(unserved[owner], "shard is", "shards are"), owner))
	}

	switch {
	case c.DiskAllowance() < cluster.DefaultLease:
	case s.Health == admin.Unavailable:
		worsen(s, admin.Unavailable, "", remedy.SlowDisks)
	case draining: // the table may lag too far behind to show that the owner has given up, and stopped serving
		worsen(s, admin.Degraded, "", "slow disks delay a drain, and its shards may be unavailable; check the data volumes")
	}

	for _, name := range c.StalledPeers() {
		worsen(s, admin.Degraded, "", fmt.Sprintf("the disk of %s is stalled: do not stop the node until it recovers", name))
	}

	if why := c.Waiting(); why != nil {
		worsen(s, admin.Degraded, "", "this node is not a member yet: "+why.Error())
	}

	if why := c.Yielding(); why != nil {
		worsen(s, admin.Unavailable, "", why.Error())
	} else if why := c.Conflict(); why != nil {
		worsen(s, admin.Degraded, "", why.Error())
	}
}

// unservedByOwner counts the shards whose owner is absent or does not serve, by the owner's name. It skips unowned
// and waiting shards, which the status reports separately. A quarantined process counts as a shard, and is never
// skipped.
func unservedByOwner(t *ownership.Table, absent map[segue.NodeID]bool) map[string]int {
	counts := map[string]int{}

	for id, row := range t.All() {
		state := stateOf(t, id)
		if t.Isolated(id) == nil && (state == admin.ShardUnowned || state == admin.ShardWaiting) {
			continue
		}

		if absent[row.Owner] || !t.Serves(row.Owner, row.OwnerInc) {
			counts[t.Members[row.Owner].Name]++
		}
	}

	return counts
}

// worsen adds a reason to a status, and lowers its health to word unless it is worse already.
func worsen(s *admin.Status, word admin.HealthWord, next, reason string) {
	at := len(s.Reasons)

	if s.Health == admin.Healthy || (s.Health == admin.Degraded && word == admin.Unavailable) {
		s.Health, at = word, 0 // the worst reason comes first
	}

	s.Reasons, s.Next = slices.Insert(s.Reasons, at, reason), slices.Insert(s.Next, at, next)
}

// reportAwaited adds a reason to s for each stopped node that shards wait for.
func reportAwaited(s *admin.Status, members []membership.Member) {
	for i := range members {
		for _, f := range members[i].Flags {
			if f.Code == membership.Awaited {
				_, advice, _ := strings.Cut(f.Text, ": ")
				worsen(s, admin.Unavailable, nextMembers,
					fmt.Sprintf("%s is stopped and its shards are reserved for it: %s", placed(&members[i]), advice))
			}
		}
	}
}

// strandedShards lists the shards and quarantined processes that wait for a stopped node.
func strandedShards(t *ownership.Table) []admin.Loss {
	var list []admin.Loss

	for id, s := range t.All() {
		holder, awaited := t.AwaitedFor(id)
		if !awaited || s.Mirror.Session != 0 {
			continue
		}

		l := admin.Loss{Shard: id, Node: t.Members[holder].Name, Incarnation: s.OwnerInc, Stranded: true}
		if q := t.Isolated(id); q != nil {
			l.Shard, l.Processes = q.Home, []string{q.Process}
		}

		list = append(list, l)
	}

	return list
}

// reportRestrictions adds a reason to s for each member that is incompatible, runs a rejected release, is sick or low on
// memory or has no working store.
func reportRestrictions(s *admin.Status, members []membership.Member) {
	codes := []membership.Code{
		membership.Incompatible, membership.Rejected, membership.LowOnMemory, membership.StorageFailing, membership.NotDurable,
		membership.Sick,
	}

	for i := range members {
		for _, f := range members[i].Flags {
			if slices.Contains(codes, f.Code) {
				reason := fmt.Sprintf("%s is %s: %s", placed(&members[i]), phrase.Code(string(f.Code)), f.Text)
				worsen(s, admin.Degraded, nextMembers, reason)
			}
		}
	}
}
