package leader

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/cluster/builds"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/voters"
)

// serveJoin handles [request.OpJoin] on the leader.
func (s *Subsystem) serveJoin(ctx context.Context, from segue.NodeID, req *ownership.Join) (*segue.Incarnation, error) {
	if err := request.CheckSender(from, req.Node); err != nil {
		return nil, err
	}

	return s.admit(ctx, *req)
}

// admit makes a node a member, and returns its incarnation.
func (s *Subsystem) admit(ctx context.Context, req ownership.Join) (*segue.Incarnation, error) {
	if !s.local.Raft.IsLeader() {
		return nil, segue.ErrNoLeader
	}

	if err := s.whyUnformed(); err != nil {
		return nil, err
	}

	if err := cmp.Or(s.mayJoin(&req), s.awaitOlderMembers()); err != nil {
		return nil, err
	}

	if err := s.twin(req); err != nil {
		return nil, err
	}

	if s.local.Branch.Excludes(req.Start) {
		return nil, fmt.Errorf("the Raft log of %s has diverged from the leader's: %w", req.Name, segue.ErrRetry)
	}

	if err := s.prepareJoin(ctx, &req); err != nil {
		return nil, err
	}

	if err := s.nameTaken(ctx, req); err != nil {
		return nil, err
	}

	s.admissions.begin(req.Node)

	if err := s.addToRaft(ctx, req.Node); err != nil {
		return nil, fmt.Errorf("add to raft: %w", err)
	}

	r, err := s.local.Propose(ctx, req)
	if err != nil {
		return nil, err
	}

	if err := r.Err(); err != nil {
		return nil, err
	}

	return &r.Incarnation, nil
}

// admissions records when nodes last asked to join. A node enters Raft's configuration before its Join is committed, and
// looks like one that has left until then.
type admissions struct {
	mu    sync.Mutex // guards the field below
	began map[segue.NodeID]time.Time
}

func (a *admissions) begin(node segue.NodeID) {
	a.mu.Lock()
	defer a.mu.Unlock()

	maps.DeleteFunc(a.began, func(_ segue.NodeID, at time.Time) bool { return time.Since(at) > local.FenceCommits*local.MaxAllowance })
	a.began[node] = time.Now()
}

// within returns the nodes whose admission began within the given time.
func (a *admissions) within(span time.Duration) map[segue.NodeID]bool {
	a.mu.Lock()
	defer a.mu.Unlock()

	nodes := map[segue.NodeID]bool{}
	for node, at := range a.began {
		nodes[node] = time.Since(at) < span
	}

	return nodes
}

// mayJoin refuses a node that the table would refuse. It runs before the node is added to Raft's configuration,
// because some refused nodes keep retrying, and each attempt would add them again.
func (s *Subsystem) mayJoin(req *ownership.Join) error {
	var (
		refusal ownership.Refusal
		level   uint32
	)

	s.local.Machine.View(func(t *ownership.Table) { refusal, level = t.MayJoin(req), t.Level })

	switch refusal { //nolint:exhaustive // RefusedError explains the other refusals
	case ownership.Done:
		return nil
	case ownership.RefusedFenced:
		return fmt.Errorf("%s was fenced before it finished joining; restart it: %w", req.Name, segue.ErrFenced)
	case ownership.RefusedLevel:
		return fmt.Errorf("the cluster uses command level %d, but the Segue version in %s supports only up to %d: rebuild this "+
			"release with a newer Segue: %w", level, req.Name, req.MaxLevel, segue.ErrUnsupported)
	}

	return &ownership.RefusedError{Refusal: refusal}
}

// nameTaken refuses a node whose name belongs to another member that is not fenced. The refusal is permanent only
// if that member responds under the name.
func (s *Subsystem) nameTaken(ctx context.Context, req ownership.Join) error {
	holder := s.nameHolder(&req)
	if holder.Node.IsZero() {
		return nil
	}

	status, err := s.local.StatusOf(ctx, holder.Node)
	if err == nil && status.Name != req.Name {
		return fmt.Errorf("node %s, formerly named %s, is now named %s and has not joined yet; "+
			"check whether data directories were swapped: %w",
			holder.Node, req.Name, status.Name, segue.ErrRetry)
	}

	if err == nil && status.Node == holder.Node {
		return fmt.Errorf("node %s at %s is also named %s; give this node another name, for example one that includes its port: %w",
			holder.Node, holder.Addrs.Gossip, req.Name, segue.ErrDuplicateName)
	}

	return fmt.Errorf("the previous node named %s, node %s, is not responding and has not been fenced yet: %w",
		req.Name, holder.Node, segue.ErrRetry)
}

// nameHolder returns another member that has the name that req asks for and is not fenced, or the zero Member.
func (s *Subsystem) nameHolder(req *ownership.Join) (holder ownership.Member) {
	s.local.Machine.View(func(t *ownership.Table) {
		for _, m := range t.Members {
			if m.Name == req.Name && m.Node != req.Node && !m.Fenced {
				holder = m
			}
		}
	})

	return holder
}

// serveClaim handles [request.OpClaim] on the leader.
func (s *Subsystem) serveClaim(ctx context.Context, _ segue.NodeID, q *request.ClaimBody) (*string, error) {
	if !s.live.LeadsWithLog() { // a table that lacks entries would show a name as free
		return nil, segue.ErrNoLeader
	}

	needsFormer := false

	s.local.Machine.View(func(t *ownership.Table) {
		needsFormer = q.Storage == ownership.StorageShared && !q.Read && builds.NeedsFormer(t)
	})

	if err := s.whyUnformed(); err != nil || needsFormer {
		return new(""), err
	}

	release, err := s.local.RecordBuild(ctx, q.Claim, builds.View{Storage: q.Storage, Former: q.Former})

	return &release, err
}

// addToRaft adds a joining node to the configuration, unless it will be an observer.
func (s *Subsystem) addToRaft(ctx context.Context, node segue.NodeID) error {
	if s.local.InRaft(node) {
		return nil // saves a barrier; if the node's removal is in flight, it is added again as a member
	}

	return s.local.Raft.AddStandby(ctx, node, voters.Standbys)
}

// olderMembers returns the members that [local.Node.OlderPeers] shows to be running.
func (s *Subsystem) olderMembers(t *ownership.Table) (members []ownership.Member) {
	for _, peer := range s.local.OlderPeers() {
		if m := t.Members[peer.Node]; m.Start == peer.Start && !m.Fenced {
			members = append(members, m)
		}
	}

	return members
}

// hearOlderMembers keeps the leader from fencing an older host that still runs, because its memory may hold the only copy of a
// shard. The host cannot renew its lease here, so it is suspended as in a partition, and gets no further shards or mirrors.
func (s *Subsystem) hearOlderMembers(t *ownership.Table) {
	for _, m := range s.olderMembers(t) {
		if m.Hosting { // Hear counts only from the revocation on, and the fence may be due at the same time
			s.live.Leases.RevokeToSuspend(&m, s.cfg.Clock())
		}

		s.live.Leases.Hear(&m, 0, s.cfg.Clock())
	}
}

// awaitOlderMembers refuses to admit a node while an older member runs. The node could not reach that member's shards, and
// by turning ready would let an orchestrator stop it. It runs on the leader.
func (s *Subsystem) awaitOlderMembers() (wait error) {
	s.local.Machine.View(func(t *ownership.Table) {
		if older := s.olderMembers(t); len(older) > 0 {
			wait = fmt.Errorf("%w: %w", local.OlderError(older[0].Name), segue.ErrRetry)
		}
	})

	return wait
}
