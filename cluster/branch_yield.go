package cluster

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

// vet contacts the nodes that the data directory lists, to detect whether the directory is a copy. It runs before
// gossip and Raft start, so that a copy can neither attract its original's traffic nor vote.
func (c *Cluster) vet(ctx context.Context) error {
	if err := c.findOriginal(ctx); err != nil {
		return err
	}

	if err := c.greetFormerPeers(ctx); err != nil {
		return err
	}

	rival, superseded := c.local.Branch.SupersededBy()
	if !superseded {
		return nil
	}

	yielded, err := c.yield(ctx, rival, c.local.Remembered)
	if yielded {
		c.local.Blank.Store(true)
		c.local.Branch.Reset()
	}

	return err
}

// findOriginal returns an error if another run of this node responds at the address that the directory records.
func (c *Cluster) findOriginal(ctx context.Context) error {
	m := c.local.Remembered.Members[c.local.ID]
	if m.Addrs.Data == "" || m.Addrs.Data == c.local.BoundData().String() {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, originalTimeout)
	defer cancel()

	conn, err := c.local.Transport.Dial(ctx, c.local.ID, transport.RPC)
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
func (c *Cluster) greetFormerPeers(ctx context.Context) error {
	peers := slices.DeleteFunc(slices.Collect(maps.Values(c.local.Remembered.Members)), func(m ownership.Member) bool { return m.Node == c.local.ID })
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
			conn, err := c.local.Dial(ctx, peers[i].Node, transport.RPC)
			if err == nil {
				_ = conn.Close()
			}

			if local.RefusedAsFenced(err) {
				refusals[i] = err
			}

			if c.local.Branch.InService() {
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
func (c *Cluster) yield(ctx context.Context, rival segue.NodeID, own *ownership.Table) (yielded bool, _ error) {
	req := &request.RewoundBody{Start: c.local.Start, Timeline: c.local.Raft.Timeline()}

	for id, s := range own.All() {
		if s.Owner == c.local.ID {
			req.Owned = append(req.Owned, id)
		}
	}

	ctx, cancel := c.local.WithCommits(ctx, rewoundTimeout, local.FenceCommits)
	defer cancel()

	switch err := request.OpRewound.Tell(ctx, c.local, rival, req); {
	case errors.Is(err, segue.ErrFenced) && !c.local.Joined():
		return false, err
	case err != nil: // a refusal is not fatal to a member, whose own branch may only lack a quorum
		c.cfg.Logger.DebugContext(ctx, "failed to report a diverged Raft log", "to", rival, "err", err)

		return false, nil
	}

	c.cfg.Logger.ErrorContext(ctx, "the cluster went back in time; replacing this node's newer Raft log", "next", "segue losses")

	if err := c.local.Raft.AbandonLog(); err != nil {
		return false, fmt.Errorf("data directory: %w", err)
	}

	return true, nil
}

// watchBranches stops this node if a branch that it meets after startup supersedes its own. It runs until ctx is done.
func (c *Cluster) watchBranches(ctx context.Context) {
	var marked []uint64

	for clock.Pause(ctx, branchEvery) {
		marked = c.markCopies(ctx, marked)

		rival, superseded := c.local.Branch.SupersededBy()
		if !superseded {
			continue
		}

		own := c.local.Remembered
		if c.local.Joined() {
			c.local.Machine.View(func(t *ownership.Table) { own = t.Clone() })
		}

		yielded, err := c.yield(ctx, rival, own)
		if yielded {
			err = fmt.Errorf("the cluster went back in time, and has recorded the loss; restart this node with the same data directory, "+
				"which may hold newer state: %w", segue.ErrFenced)
		}

		if err != nil {
			c.local.Fail(err)

			return
		}
	}
}

// markCopies has the leader commit a command without effect when gossip shows a second run of a live member. The log
// of an idle cluster would otherwise remain a prefix of the log that its copies write. It returns the start tokens of
// the runs for which that was done.
func (c *Cluster) markCopies(ctx context.Context, marked []uint64) []uint64 {
	if !c.local.Raft.IsLeader() {
		return nil
	}

	var copies []uint64

	for _, g := range c.local.Gossip.Members() {
		if !g.Status.Live() || c.local.Member(g.Node).Start == g.Start {
			continue
		}

		if original, live := c.local.Branch.Incumbent(g.Node); live && original.GossipAddr != g.GossipAddr {
			copies = append(copies, g.Start)
		}
	}

	if !slices.ContainsFunc(copies, func(start uint64) bool { return !slices.Contains(marked, start) }) {
		return copies
	}

	var unchanged ownership.SetLevel

	c.local.Machine.View(func(t *ownership.Table) { unchanged.Level = t.Level })

	ctx, cancel := c.local.WithCommits(ctx, local.DutyTimeout, 1)
	defer cancel()

	entry, err := c.local.Encode(unchanged)
	if err == nil {
		_, err = c.local.Append(ctx, unchanged.Type(), entry)
	}

	if err != nil {
		return marked
	}

	return copies
}

// recordRewind handles [request.OpRewound]. It believes only a member that has not joined since the histories diverged. Any
// other sender ran on a copy, apart from this cluster.
func (c *Cluster) recordRewind(ctx context.Context, from segue.NodeID, req *request.RewoundBody) error {
	own, m := c.local.Raft.Timeline(), c.local.Member(from)
	common := timeline.Common(own, req.Timeline)
	member, live := c.local.Branch.Incumbent(from)

	if !c.local.Leased() || timeline.Compare(own, req.Timeline) != timeline.Diverged || (live && member.Start != req.Start) {
		return fmt.Errorf("%s cannot confirm that the cluster went back in time: %w", c.cfg.Name, segue.ErrRetry)
	}

	if m.Inc == 0 || uint64(m.Inc) > common {
		return &local.PeerError{Text: fmt.Sprintf("the Raft log of node %s has diverged from that of the running cluster", from)}
	}

	c.cfg.Logger.ErrorContext(ctx, "the cluster went back in time; recording a loss for its shards",
		"witness", m.Name, "after_index", common, "next", "segue losses")

	var reports errgroup.Group

	reports.SetLimit(local.MaxDuties)

	for id := range segue.ShardID(c.local.Shards()) {
		reports.Go(func() error { return c.reportRewound(ctx, id, &m, slices.Contains(req.Owned, id)) })
	}

	if err := reports.Wait(); err != nil { // drop err's code, which could make the sender exit
		return fmt.Errorf("record the losses: %s: %w", err.Error(), segue.ErrRetry)
	}

	c.local.Branch.Readmit(req.Start)

	return nil
}

// reportRewound records that a shard may lack the writes of a lost branch. It records nothing if the shard is in a
// shared store, or if witness, the node that reported the lost branch, owns the shard in both branches.
func (c *Cluster) reportRewound(ctx context.Context, id segue.ShardID, witness *ownership.Member, owned bool) error {
	report := ownership.ReportLoss{
		Shard: ownership.ShardEpoch{Shard: id}, Node: witness.Node, Inc: witness.Inc, Count: 1, Names: []string{string(coverage.Rewound)},
	}
	due := false

	c.local.Machine.View(func(t *ownership.Table) {
		s := t.At(id)
		intact := s.Owner.IsZero() || c.local.Machine.OwnerStorage(s) == ownership.StorageShared || (owned && s.OwnerInc == witness.Inc)

		if !intact {
			report, due = report.Next(t)
		}
	})

	if !due {
		return nil
	}

	r, err := c.local.Propose(ctx, report)
	if err != nil {
		return err
	}

	return r.Err()
}
