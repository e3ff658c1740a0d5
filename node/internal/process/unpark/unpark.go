package unpark

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/membership"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
	"github.com/segue-cluster/segue/internal/shard/rights"
	"github.com/segue-cluster/segue/node/internal/core/parking"
)

const (
	interval       = 500 * time.Millisecond // between two searches for a reader
	requestTimeout = 2 * time.Second        // for one node's manifests or one proposal
	probation      = 2 * time.Second        // several lease renewals, before each of which a node reports its profile
)

// Cluster is the part of the control plane that a [Service] needs.
type Cluster interface {
	ID() segue.NodeID
	Restricted() map[segue.NodeID]ownership.Profile
	Survey(ctx context.Context) []membership.Member
	Table(view func(*ownership.Table))
	Located(t *ownership.Table) *ownership.Table
	Propose(ctx context.Context, cmd ownership.Command) (ownership.Result, error)
}

// A Service sends the parked processes of one node to nodes that can read them. All exported fields are required.
type Service struct {
	Cluster Cluster
	Parked  *parking.Registry
	Schemas *schema.Registry
	// Manifests returns the schemas of another node.
	Manifests func(ctx context.Context, node segue.NodeID) ([]schema.Manifest, error)
	// Processes counts the processes of a shard on this node.
	Processes func(shard segue.ShardID) int
	// Decoded reports whether this node holds a process and has succeeded in reading it.
	Decoded func(home segue.ShardID, process segue.Address) bool
	// Started is closed when the data plane runs.
	Started <-chan struct{}
	Log     *slog.Logger

	unrestricted map[segue.Incarnation]time.Time // since when, for each member; owned by Run
}

// Run offers parked processes to readers until ctx is done.
func (s *Service) Run(ctx context.Context) error {
	select {
	case <-s.Started:
	case <-ctx.Done():
		return nil
	}

	past := offers{}

	for clock.Pause(ctx, interval) {
		s.propose(ctx, s.staleMarks())

		found := s.survey(ctx)
		if found == nil {
			continue
		}

		if cmds, made := found.plan(past); len(cmds) > 0 && s.propose(ctx, cmds) {
			maps.Copy(past, made)
			s.Log.InfoContext(ctx, "sending parked processes to a node that can read them", "shards", len(made))
		}
	}

	return nil
}

// Count returns how many processes are parked on this node. It omits the quarantined ones that every node knows to
// be parked, from the Raft log or because this release lacks their kind.
func (s *Service) Count() int {
	total := 0

	s.Cluster.Table(func(t *ownership.Table) {
		for id, formats := range s.census(t) {
			for f, n := range formats {
				if q := t.Isolated(id); q == nil || (!q.Unread && !f.Unknown) {
					total += n
				}
			}
		}
	})

	return total
}

// census counts the parked processes in the shards that this node owns.
func (s *Service) census(t *ownership.Table) parking.Census {
	census := s.Parked.Census(quarantined(t))
	maps.DeleteFunc(census, func(id segue.ShardID, _ map[parking.Format]int) bool { return t.At(id).Owner != s.Cluster.ID() })

	return census
}

func quarantined(t *ownership.Table) map[segue.Address]parking.Quarantined {
	all := map[segue.Address]parking.Quarantined{}

	for id := range t.All() {
		if q := t.Isolated(id); q != nil {
			if addr, err := segue.ParseAddress(q.Process); err == nil {
				all[addr] = parking.Quarantined{ID: id, Home: q.Home}
			}
		}
	}

	return all
}

// survey gathers the input of a plan. It returns nil if nothing is parked here, or if a
// rollout or a drain decides where shards go.
func (s *Service) survey(ctx context.Context) *survey {
	var found *survey

	s.Cluster.Table(func(t *ownership.Table) {
		_, rolling := t.Active()
		if parked := s.census(t); len(parked) > 0 && !rolling && !t.Members[s.Cluster.ID()].Draining {
			found = &survey{table: s.Cluster.Located(t).Clone(), parked: parked, processes: map[segue.ShardID]int{}}
		}
	})

	if found == nil {
		return nil
	}

	found.readers = s.confirmed(ctx, s.readers(ctx, found.table))
	if len(found.readers) == 0 {
		return nil
	}

	for id := range found.parked {
		found.processes[id] = s.Processes(id)
	}

	return found
}

// readers returns the reachable nodes that run other code than this one, newest first.
func (s *Service) readers(ctx context.Context, t *ownership.Table) []reader {
	var list []reader

	self, profiles := t.Members[s.Cluster.ID()], s.Cluster.Restricted()
	record := rights.Read(t)
	available := func(m *ownership.Member) bool {
		return m.Node != self.Node && !m.Suspended && !profiles[m.Node].Restricted() && record.Of(m).Standing == admin.Approved
	}

	for _, id := range placement.Eligible(t, available) {
		asking, cancel := context.WithTimeout(ctx, requestTimeout)
		manifests, err := s.Manifests(asking, id)

		cancel()

		if err != nil {
			continue
		}

		r := reader{member: t.Members[id], manifests: manifests}
		differs := r.member.Release != self.Release

		for _, p := range s.Schemas.Compare(manifests) {
			r.incompatible = r.incompatible || p.Refused() || p.NeedsAcceptance()
			differs = differs || r.incompatible || p.LocalHead != p.PeerHead
		}

		if differs {
			list = append(list, r)
		}
	}

	slices.SortFunc(list, func(a, b reader) int { return cmp.Compare(b.member.Inc, a.member.Inc) })

	return list
}

// confirmed returns the readers that the leader has known as unrestricted for [probation]. A node that has just joined has not yet
// reported that it is unchecked, and its release would get the shards without its checks and its rollout.
func (s *Service) confirmed(ctx context.Context, list []reader) []reader {
	before := s.unrestricted
	s.unrestricted = map[segue.Incarnation]time.Time{}

	if len(list) == 0 {
		return nil
	}

	for _, m := range s.Cluster.Survey(ctx) {
		if m.Lease != nil && m.Lease.Runs && !m.Profile.Restricted() {
			s.unrestricted[m.Inc] = cmp.Or(before[m.Inc], time.Now())
		}
	}

	return slices.DeleteFunc(list, func(r reader) bool {
		since, ok := s.unrestricted[r.member.Inc]

		return !ok || time.Since(since) < probation
	})
}

// staleMarks returns the commands that clear the Unread flag of the quarantined processes that this node has
// decoded. The table sets that flag whenever such a process moves with [ownership.CauseStop], which allows
// parking, even if the target can read it.
func (s *Service) staleMarks() []ownership.Command {
	type mark struct {
		process segue.Address
		home    segue.ShardID
		at      ownership.ShardEpoch
	}

	var marks []mark

	s.Cluster.Table(func(t *ownership.Table) {
		for addr, q := range quarantined(t) {
			row := t.At(q.ID)
			if t.Isolated(q.ID).Unread && row.Owner == s.Cluster.ID() && row.Lost == 0 && row.Session.ID == 0 {
				marks = append(marks, mark{addr, q.Home, ownership.ShardEpoch{Shard: q.ID, Epoch: row.Epoch}})
			}
		}
	})

	var cmds []ownership.Command

	for _, m := range marks {
		if s.Decoded(m.home, m.process) {
			cmds = append(cmds, ownership.ReportLoss{Shard: m.at, Reset: true})
		}
	}

	return cmds
}

// propose reports whether all commands took effect. The next round retries the others.
func (s *Service) propose(ctx context.Context, cmds []ownership.Command) bool {
	for _, cmd := range cmds {
		proposing, cancel := context.WithTimeout(ctx, requestTimeout)
		result, err := s.Cluster.Propose(proposing, cmd)

		cancel()

		if err != nil || result.Err() != nil {
			return false
		}
	}

	return true
}
