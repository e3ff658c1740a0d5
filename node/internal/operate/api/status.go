package api

import (
	"fmt"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/internal/cluster/membership"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/text/phrase"
	"github.com/segue-cluster/segue/node/internal/storage/durable"
)

// Status implements [httpapi.Reader].
func (b *Backend) Status() admin.Status {
	leader, term, led := b.Cluster.SettledLeader()

	s := admin.Status{Node: b.Name.String(), Term: term, Stale: !led, Reasons: []string{}, Releases: []admin.Release{}}
	if led {
		s.Leader = b.Peers.NameOf(leader)
	}

	members := b.Cluster.Members()
	countVoters(&s, members)
	s.Unread, s.Trouble = b.Cluster.Parked(), b.troubleCounts()
	s.Shards.Mirrored, s.Shards.Unmirrored = b.Cluster.MirrorCounts()

	s.Losses.Losses, s.Losses.Processes = b.Cluster.LossTotals()
	formed, named := false, 0 // named counts shards whose unaccepted losses affect only specific processes or writes

	b.Cluster.Table(func(t *ownership.Table) {
		formed = t.Formed()
		s.Cluster = t.Cluster
		s.Generation = durable.TokenGeneration(t)
		s.Index = t.Index

		if formed {
			s.ID = segue.NodeID(t.ID).String() // a cluster ID is formatted like a node ID
		}

		s.Store = durable.Origin(t)

		countShards(&s, t)
		b.countQuarantined(&s, t)

		named = len(t.Unaccepted()) - s.Shards.Lost

		if k := len(t.Rollouts); k > 0 {
			r := rolloutOf(t, &t.Rollouts[k-1])
			s.Rollout = &r.RolloutSummary
		}
	})
	b.explainWait(s.Rollout)
	s.Backups = b.Archive.Status()

	if !formed && b.Cluster.Belongs() {
		s.Health, s.Reasons = admin.Unavailable, []string{headless(&s)}
		s.Next = []string{nextRaft}
	} else {
		s.Health, s.Reasons = healthOf(&s, members, formed)
	}

	checkAvailability(&s, b.Cluster)
	reportAwaited(&s, members)
	b.showStandings(&s)

	if _, leased := b.Cluster.Unleased(); formed && !leased { // the count of parked processes comes with each lease
		worsen(&s, admin.Degraded, "", "this node has had no lease yet, so it does not know of parked processes")
	}

	if named > 0 {
		worsen(&s, admin.Degraded, "segue losses", phrase.Plural(named, "shard has", "shards have")+" unaccepted losses")
	}

	if n := s.Trouble.Poisoned; n > 0 {
		worsen(&s, admin.Degraded, "segue trouble", phrase.Plural(n, "process is", "processes are")+" poisoned by a panic")
	}

	reportRestrictions(&s, members)

	if why := b.diskTrouble(); why != "" {
		worsen(&s, admin.Degraded, "", why)
	}

	b.reportSlowParts(&s)

	for _, why := range b.Stalls() {
		worsen(&s, admin.Degraded, "", why)
	}

	return s
}

// diskTrouble says what is wrong with the data directory of this node, "" if nothing is.
func (b *Backend) diskTrouble() string {
	if b.Cluster.DiskStalls() {
		return fmt.Sprintf("the disk of %s on this node is stalled: do not stop the node until it recovers", b.DataDir)
	}

	if b.Cluster.DirectoryLost() {
		return fmt.Sprintf("%s on this node was removed or replaced: restart the node while its peers can take over its shards",
			b.DataDir)
	}

	if free, known := b.Cluster.DiskFree(); known && free < cluster.LowDisk {
		return fmt.Sprintf("the disk of %s on this node is full (%d MiB free)", b.DataDir, free>>20)
	}

	return ""
}

func countVoters(s *admin.Status, members []membership.Member) {
	for _, m := range members {
		if !m.Raft.Votes() {
			continue
		}

		s.Voters++

		if m.Status() == "alive" || m.Status() == "leaving" {
			s.VotersHealthy++
		}
	}

	if s.VotersHealthy > 0 {
		s.Tolerates = max(s.VotersHealthy-(s.Voters/2+1), 0)
	}
}

func countLost(s *admin.Status, state admin.ShardState) {
	s.Shards.Lost++

	if state != admin.ShardOwned && state != admin.ShardHeld {
		s.Shards.LostUnsettled++
	}
}

func countShards(s *admin.Status, t *ownership.Table) {
	releases := map[string]*admin.Release{}

	for _, m := range t.Members {
		if m.Fenced || !m.Hosting {
			continue
		}

		if releases[m.Release] == nil {
			releases[m.Release] = &admin.Release{Release: m.Release}
		}

		if !m.Draining {
			releases[m.Release].Nodes++
		}
	}

	for i := range t.Shards {
		row := &t.Shards[i]
		s.Shards.Total++

		switch stateOf(t, segue.ShardID(i)) {
		case admin.ShardLost:
			countLost(s, placementOf(t, segue.ShardID(i)))
		case admin.ShardUnowned:
			s.Shards.Unowned++
		case admin.ShardWaiting:
			s.Shards.Waiting++
		case admin.ShardHeld:
			s.Shards.Held++

			if t.Members[row.Owner].Draining {
				s.Shards.Stuck++
			}
		case admin.ShardMoving, admin.ShardOpening:
			s.Shards.Moving++
		case admin.ShardOwned:
			s.Shards.Owned++
		}

		if r := releases[t.Members[row.Owner].Release]; r != nil {
			r.Shards++
		}
	}

	for _, r := range releases {
		if s.Shards.Total > 0 {
			r.Share = float64(r.Shards) / float64(s.Shards.Total)
		}

		s.Releases = append(s.Releases, *r)
	}

	slices.SortFunc(s.Releases, func(a, b admin.Release) int { return placement.CompareReleases(a.Release, b.Release) })
}

// countQuarantined counts the quarantined processes that are parked or lack a required mirror.
func (b *Backend) countQuarantined(s *admin.Status, t *ownership.Table) {
	for id := range t.All() {
		switch q := t.Isolated(id); {
		case q == nil:
		case b.isParked(t, q):
			s.Unread++
		case !t.Shards[q.Home].AssignedMirror.IsZero():
			s.Unmirrored++
		}
	}
}

// Commands that a status suggests for more detail.
const (
	nextRaft        = "segue raft list"
	nextMembers     = "segue members"
	nextQuarantined = "segue processes --quarantined"
)

// healthOf summarizes the cluster's ability to serve, regardless of rollouts. For each reason, it appends a
// command that shows more detail to s.Next.
func healthOf(s *admin.Status, members []membership.Member, formed bool) (admin.HealthWord, []string) {
	reasons := []string{}

	if !formed {
		s.Next = append(s.Next, nextMembers)

		return admin.Forming, append(reasons, httpapi.NoTable)
	}

	word := admin.Healthy
	worse := func(w admin.HealthWord, next, format string, args ...any) {
		if word != admin.Unavailable {
			word = w
		}

		reasons, s.Next = append(reasons, fmt.Sprintf(format, args...)), append(s.Next, next)
	}

	if s.Leader == "" {
		worse(admin.Unavailable, nextRaft, "%s", leaderless(s))
	}

	if s.Shards.Unowned > 0 {
		worse(admin.Unavailable, "segue owners --state unowned", "%s without an owner",
			phrase.Plural(s.Shards.Unowned, "shard is", "shards are"))
	}

	if s.Shards.Waiting > 0 {
		worse(admin.Unavailable, "segue owners --state waiting", "%s for a node that lost its lease",
			phrase.Plural(s.Shards.Waiting, "shard is waiting", "shards are waiting"))
	}

	if s.VotersHealthy < s.Voters {
		worse(admin.Degraded, nextRaft, "%d of %d voters are healthy", s.VotersHealthy, s.Voters)
	}

	if s.Shards.Lost > 0 {
		worse(admin.Degraded, "segue losses", "%s lost processes", phrase.Plural(s.Shards.Lost, "shard", "shards"))
	}

	if s.Shards.Unmirrored > 0 {
		worse(admin.Degraded, "segue owners -o wide", "%s no mirror, although one is required",
			phrase.Plural(s.Shards.Unmirrored, "shard has", "shards have"))
	}

	if s.Shards.Stuck > 0 {
		worse(admin.Degraded, "segue owners --state held", "%d shards cannot leave a draining node and will be lost if it exits: "+
			"see segue owners --state held", s.Shards.Stuck)
	}

	if s.Unmirrored > 0 {
		worse(admin.Degraded, nextQuarantined, "%s cannot be mirrored as required: see segue processes --quarantined",
			phrase.Plural(s.Unmirrored, "process", "processes"))
	}

	if s.Unread > 0 {
		worse(admin.Degraded, nextQuarantined, "%s parked on nodes that cannot read their state: start a node of a release that can, "+
			"and they return automatically (during a rollout, run segue processes retry --all)",
			phrase.Plural(s.Unread, "process is", "processes are"))
	}

	for _, m := range members {
		if status := m.Status(); status == "suspect" || status == "failed" || (m.Fenced && m.Raft.Votes() && !m.Awaited) {
			worse(admin.Degraded, nextMembers, "%s is %s", placed(&m), status)
		}
	}

	return word, reasons
}

// leaderless explains why this node sees no leader. Other nodes may still see one.
func leaderless(s *admin.Status) string {
	if needed := s.Voters/2 + 1; s.VotersHealthy < needed {
		return fmt.Sprintf("no leader: gossip last saw %d of %d voters, %d are needed; owners stop serving within seconds",
			s.VotersHealthy, s.Voters, needed)
	}

	return fmt.Sprintf("this node sees no leader, but gossip last saw %d of %d voters: "+
		"an election is in progress, or this node is partitioned",
		s.VotersHealthy, s.Voters)
}

// headless explains why a restarted node has no table yet. The status must not suggest a new cluster, or an
// operator might discard the state that the other nodes hold.
func headless(s *admin.Status) string {
	if needed := s.Voters/2 + 1; s.VotersHealthy < needed {
		return fmt.Sprintf("the cluster has no quorum: gossip last saw %d of %d voters, %d are needed; restart the others with "+
			"their data directories", s.VotersHealthy, s.Voters, needed)
	}

	return "this node is not receiving the Raft log yet"
}
