package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/timeline"
	"github.com/segue-cluster/segue/internal/net/transport"
	"github.com/segue-cluster/segue/internal/shard/coverage"
)

const (
	// A starting node waits originalTimeout for a response from its own former address, and then greetTimeout for its
	// former peers. Nodes that respond later are checked during their handshakes.
	originalTimeout = time.Second
	greetTimeout    = 500 * time.Millisecond
	maxGreeted      = 8

	branchEvery    = time.Second      // interval between checks for other branches
	rewoundTimeout = 30 * time.Second // limits request.OpRewound, which appends an entry for each shard
)

// Vet contacts the nodes that the data directory lists, to detect whether the directory is a copy. It runs before
// gossip and Raft start, so that a copy can neither attract its original's traffic nor vote.
func (s *Subsystem) Vet(ctx context.Context) error {
	if err := s.findOriginal(ctx); err != nil {
		return err
	}

	if err := s.greetFormerPeers(ctx); err != nil {
		return err
	}

	rival, superseded := s.local.Branch.SupersededBy()
	if !superseded {
		return nil
	}

	yielded, err := s.yield(ctx, rival, s.local.Remembered)
	if yielded {
		s.local.Blank.Store(true)
		s.local.Branch.Reset()
	}

	return err
}

// findOriginal returns an error if another run of this node responds at the address that the directory records.
func (s *Subsystem) findOriginal(ctx context.Context) error {
	m := s.local.Remembered.Members[s.local.ID]
	if m.Addrs.Data == "" || m.Addrs.Data == s.local.BoundData().String() {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, originalTimeout)
	defer cancel()

	conn, err := s.local.Transport.Dial(ctx, s.local.ID, transport.RPC)
	if err == nil { // the address belongs to this run
		_ = conn.Close()
	}

	if errors.Is(err, segue.ErrFenced) { // both sides of [local.Node.checkPeer] refuse another run with their own ID
		return local.TwinError(&m)
	}

	return nil
}

// greetFormerPeers exchanges handshakes with the members that the directory names, until one confirms that this
// branch is in service. It returns an error if a peer refuses the directory.
func (s *Subsystem) greetFormerPeers(ctx context.Context) error {
	peers := slices.Collect(maps.Values(s.local.Remembered.Members))
	peers = slices.DeleteFunc(peers, func(m ownership.Member) bool { return m.Node == s.local.ID })
	rank := map[bool]int{true: 1}
	slices.SortFunc(peers, func(x, y ownership.Member) int { // long-lived members have the longest timelines
		return cmp.Or(cmp.Compare(rank[x.Fenced], rank[y.Fenced]), cmp.Compare(x.Inc, y.Inc))
	})

	ctx, cancel := context.WithTimeout(ctx, greetTimeout)
	defer cancel()

	var greeting sync.WaitGroup

	refusals := make([]error, min(len(peers), maxGreeted))
	for i := range refusals {
		greeting.Go(func() {
			conn, err := s.local.Dial(ctx, peers[i].Node, transport.RPC)
			if err == nil {
				_ = conn.Close()
			}

			if local.RefusedAsFenced(err) {
				refusals[i] = err
			}

			if s.local.Branch.InService() {
				cancel()
			}
		})
	}

	greeting.Wait()

	return cmp.Or(refusals...)
}

// yield asks a node of another branch to record the loss of this branch, and then abandons this node's log. The loss
// records keep the node's copies of shards from being deleted. It returns false, without an error, if it should be
// retried.
func (s *Subsystem) yield(ctx context.Context, rival segue.NodeID, own *ownership.Table) (yielded bool, _ error) {
	req := &request.RewoundBody{Start: s.local.Start, Timeline: s.local.Raft.Timeline()}

	for id, row := range own.All() {
		if row.Owner == s.local.ID {
			req.Owned = append(req.Owned, id)
		}
	}

	ctx, cancel := s.local.WithCommits(ctx, rewoundTimeout, local.FenceCommits)
	defer cancel()

	switch err := request.OpRewound.Tell(ctx, s.local, rival, req); {
	case errors.Is(err, segue.ErrFenced) && !s.local.Joined():
		return false, err
	case err != nil: // a refusal is not fatal to a member, whose own branch may only lack a quorum
		s.cfg.Logger.DebugContext(ctx, "failed to report a diverged Raft log", "to", rival, "err", err)

		return false, nil
	}

	s.cfg.Logger.ErrorContext(ctx, "the cluster went back in time; replacing this node's newer Raft log", "next", "segue losses")

	if err := s.local.Raft.AbandonLog(); err != nil {
		return false, fmt.Errorf("data directory: %w", err)
	}

	return true, nil
}

// watchBranches stops this node if a branch that it meets after startup supersedes its own. It runs until ctx is done.
func (s *Subsystem) watchBranches(ctx context.Context) {
	var marked []uint64

	for clock.Pause(ctx, branchEvery) {
		marked = s.markCopies(ctx, marked)

		rival, superseded := s.local.Branch.SupersededBy()
		if !superseded {
			continue
		}

		own := s.local.Remembered
		if s.local.Joined() {
			s.local.Machine.View(func(t *ownership.Table) { own = t.Clone() })
		}

		yielded, err := s.yield(ctx, rival, own)
		if yielded {
			err = fmt.Errorf("the cluster went back in time, and has recorded the loss; restart this node with the same data directory, "+
				"which may hold newer state: %w", segue.ErrFenced)
		}

		if err != nil {
			s.local.Fail(err)

			return
		}
	}
}

// markCopies has the leader commit a command without effect when gossip shows a second run of a live member. The log
// of an idle cluster would otherwise remain a prefix of the log that its copies write. It returns the start tokens of
// the runs for which that was done.
func (s *Subsystem) markCopies(ctx context.Context, marked []uint64) []uint64 {
	if !s.local.Raft.IsLeader() {
		return nil
	}

	var copies []uint64

	for _, g := range s.local.Gossip.Members() {
		if !g.Status.Live() || s.local.Member(g.Node).Start == g.Start {
			continue
		}

		if original, live := s.local.Branch.Incumbent(g.Node); live && original.GossipAddr != g.GossipAddr {
			copies = append(copies, g.Start)
		}
	}

	if !slices.ContainsFunc(copies, func(start uint64) bool { return !slices.Contains(marked, start) }) {
		return copies
	}

	var unchanged ownership.SetLevel

	s.local.Machine.View(func(t *ownership.Table) { unchanged.Level = t.Level })

	ctx, cancel := s.local.WithCommits(ctx, local.DutyTimeout, 1)
	defer cancel()

	entry, err := s.local.Encode(unchanged)
	if err == nil {
		_, err = s.local.Append(ctx, unchanged.Type(), entry)
	}

	if err != nil {
		return marked
	}

	return copies
}

// recordRewind handles [request.OpRewound]. It believes only a member that has not joined since the histories diverged. Any
// other sender ran on a copy, apart from this cluster.
func (s *Subsystem) recordRewind(ctx context.Context, from segue.NodeID, req *request.RewoundBody) error {
	own, m := s.local.Raft.Timeline(), s.local.Member(from)
	common := timeline.Common(own, req.Timeline)
	member, live := s.local.Branch.Incumbent(from)

	if !s.local.Leased() || timeline.Compare(own, req.Timeline) != timeline.Diverged || (live && member.Start != req.Start) {
		return fmt.Errorf("%s cannot confirm that the cluster went back in time: %w", s.cfg.Name, segue.ErrRetry)
	}

	if m.Inc == 0 || uint64(m.Inc) > common {
		return &local.PeerError{Text: fmt.Sprintf("the Raft log of node %s has diverged from that of the running cluster", from)}
	}

	s.cfg.Logger.ErrorContext(ctx, "the cluster went back in time; recording a loss for its shards",
		"witness", m.Name, "after_index", common, "next", "segue losses")

	var reports errgroup.Group

	reports.SetLimit(local.MaxDuties)

	for id := range segue.ShardID(s.local.Shards()) {
		reports.Go(func() error { return s.reportRewound(ctx, id, &m, slices.Contains(req.Owned, id)) })
	}

	if err := reports.Wait(); err != nil { // drop err's code, which could make the sender exit
		return fmt.Errorf("record the losses: %s: %w", err.Error(), segue.ErrRetry)
	}

	s.local.Branch.Readmit(req.Start)

	return nil
}

// reportRewound records that a shard may lack the writes of a lost branch. It records nothing if the shard is in a
// shared store, or if witness, the node that reported the lost branch, owns the shard in both branches.
func (s *Subsystem) reportRewound(ctx context.Context, id segue.ShardID, witness *ownership.Member, owned bool) error {
	report := ownership.ReportLoss{
		Shard: ownership.ShardEpoch{Shard: id}, Node: witness.Node, Inc: witness.Inc, Count: 1, Names: []string{string(coverage.Rewound)},
	}
	due := false

	s.local.Machine.View(func(t *ownership.Table) {
		row := t.At(id)
		intact := row.Owner.IsZero() || (owned && row.OwnerInc == witness.Inc)

		if !intact && s.local.Machine.OwnerStorage(row) != ownership.StorageShared {
			report, due = report.Next(t)
		}
	})

	if !due {
		return nil
	}

	r, err := s.local.Propose(ctx, report)
	if err != nil {
		return err
	}

	return r.Err()
}
