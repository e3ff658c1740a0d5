package joinleave

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/deathwatch"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/cluster/consensus"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

const enterEvery = 100 * time.Millisecond // interval between attempts to join

// A joiner takes a node from its start to membership, by joining a cluster or by forming one. Package leader
// has the other side.
type joiner struct {
	*Subsystem

	gossip *gossip.Gossip
	raft   *consensus.Raft

	request  joinRequest
	admitted chan struct{} // receives a value when a leader has accepted the request
	retry    chan struct{} // ends the pause between two attempts

	claimed  bool      // the cluster has confirmed the node's release, or the node makes no claim
	declared bool      // the leader has the note [notes.Automatic]
	ledUntil time.Time // when the search for a leader began to fail; zero if it has not

	probedTry int   // how often gossip had tried the seeds when probed was set
	probed    error // the mismatch of cookie or cluster name that the last probe of the seeds found, if any
	seedProbe seedProbe

	olderMember atomic.Pointer[segue.NodeName] // of a cluster that this run could not join; see [joiner.checkVersions]

	whyMu sync.Mutex // guards the field below
	why   error      // why this node has not joined yet
}

func newJoiner(s *Subsystem) *joiner {
	return &joiner{
		Subsystem: s, gossip: s.local.Gossip, raft: s.local.Raft, claimed: s.cfg.Claim.Build.ID == "",
		admitted: make(chan struct{}, 1), retry: make(chan struct{}, 1), why: errNotRun,
	}
}

// enter joins the cluster that the seeds lead to. It forms a new cluster instead if all expected nodes are present
// and none belongs to one. A failed join is retried unless the error is permanent, and never forms a cluster.
func (j *joiner) enter(ctx context.Context) error {
	if m, known := j.local.Remembered.Members[j.local.ID]; known && m.Name != j.cfg.Name.String() {
		j.cfg.Logger.WarnContext(ctx, "data directory belongs to a node with another name", "node", j.local.ID, "name", m.Name)
	}

	for {
		err := j.tryEnter(ctx)
		j.wait(ctx, err)

		_, rebuilt := errors.AsType[*RebuiltError](err)

		switch {
		case err == nil:
			j.cfg.Logger.InfoContext(ctx, "joined", "incarnation", uint64(j.local.Inc()))
			j.reportEmptyStart(ctx)
			j.local.RefreshMeta()

			return nil
		case errors.Is(err, segue.ErrDuplicateName), errors.Is(err, segue.ErrFenced), errors.Is(err, segue.ErrUnsupported),
			errors.Is(err, errElsewhere), rebuilt:
			return err
		}

		select {
		case <-time.After(enterEvery):
		case <-j.retry:
		case <-ctx.Done():
			return nil
		}
	}
}

func (j *joiner) tryEnter(ctx context.Context) error {
	if err := j.checkName(ctx); err != nil {
		return j.duplicate(ctx, err)
	}

	if err := j.checkVersions(ctx); err != nil {
		return err
	}

	if j.local.Branch.MustYield() {
		return errSuperseded
	}

	if j.raft.HasState() {
		return j.join(ctx)
	}

	peers := j.gossip.Members()

	if err := oneCluster(peers); err != nil {
		return err
	}

	switch {
	case slices.ContainsFunc(peers, local.InCluster):
		return j.join(ctx)
	case j.cfg.Expect > 0:
		return j.form(ctx)
	}

	if why := j.alone(ctx); why != nil {
		return fmt.Errorf("no cluster member was found: %w", why)
	}

	if j.gossip.Joined() {
		return errors.New("none of the discovered nodes belongs to a cluster, and this node is not configured to form one: " +
			j.cfg.Terms.NobodyForms())
	}

	return errors.New("no cluster member was found")
}

// checkName returns [segue.ErrDuplicateName] if another node responds under this node's name. Of two new nodes,
// the one with the lower start token keeps the name.
func (j *joiner) checkName(ctx context.Context) error {
	for _, d := range j.gossip.Duplicates() {
		for _, m := range d.Members {
			if m.Self || m.Name != j.cfg.Name || m.Node == j.local.ID || (m.Start > j.local.Start && m.Meta.Flags.Has(gossip.FlagVirgin)) {
				continue
			}

			s, err := j.local.StatusOf(ctx, m.Node)
			if err == nil && s.Node == m.Node && s.Name == j.cfg.Name.String() {
				return fmt.Errorf("node %s at %s is also named %s; give this node another name, for example one that includes its port: %w",
					m.Node, m.GossipAddr, j.cfg.Name, segue.ErrDuplicateName)
			}
		}
	}

	return nil
}

// join asks the leader to admit this node, and waits until the local table shows it as a member.
func (j *joiner) join(ctx context.Context) error {
	ask, cancel := j.local.WithCommits(ctx, 5*local.AskTimeout, local.FenceCommits)
	defer cancel()

	leader, err := j.local.FindLeader(ask)
	if err != nil {
		return j.leaderless(ctx, err)
	}

	j.ledUntil = time.Time{}

	if leader == j.local.ID {
		if err := j.elsewhere(); err != nil {
			return err
		}
	}

	for _, step := range [...]func(context.Context, segue.NodeID) error{
		j.reportOwnCheckpoint, j.compareClocks, j.claimName, j.declareAutomatic,
	} {
		if err := step(ask, leader); err != nil {
			return fmt.Errorf("join: %w", err)
		}
	}

	req := ownership.Join{
		Node: j.local.ID, Start: j.local.Start, Name: j.cfg.Name.String(), Release: j.cfg.Name.Release, Addrs: j.local.Addrs(),
		MaxLevel: ownership.MaxLevel, Hosting: !j.cfg.Keeper, Durable: j.local.Store.Durable(),
		Voters: uint8(j.cfg.Voters),
	}
	if j.cfg.Network == nil {
		req.Host = deathwatch.BootID()
	}

	if !j.request.send() {
		return fmt.Errorf("join: %w", segue.ErrStopping)
	}

	inc, err := request.OpJoin.Ask(ask, j.local, leader, &req)
	if err != nil {
		return fmt.Errorf("join: %w", err)
	}

	select {
	case j.admitted <- struct{}{}:
	default: // an earlier attempt has already signaled that the leader accepted
	}

	err = j.local.Machine.Until(ask, func(t *ownership.Table) bool { return t.Members[j.local.ID].Inc >= inc })
	if write := j.local.Disks.Own(); err != nil && write >= time.Second {
		return fmt.Errorf("join: a write to the Raft log takes %v; check the disk of %s: %w", write.Round(time.Second), j.cfg.DataDir, err)
	}

	if err != nil {
		return fmt.Errorf("join: the Raft log is not arriving; check that peers can reach this node's data port, %s: %w",
			j.local.DataAddr(), err)
	}

	if err := j.raiseLevel(ask); err != nil {
		return fmt.Errorf("join: raise the command level: %w", err)
	}

	if err := j.completeClaim(ask); err != nil {
		return fmt.Errorf("join: %w", err)
	}

	return j.local.BecomeMember(inc)
}

// raiseLevel enables all commands before this node serves.
//
// Kept for 0.7.0: as the leader, it raises the level only for its own commands.
func (j *joiner) raiseLevel(ctx context.Context) error {
	var level uint32

	j.local.Machine.View(func(t *ownership.Table) { level = t.Level })

	if level >= ownership.MaxLevel {
		return nil
	}

	r, err := j.local.Propose(ctx, ownership.SetLevel{Level: ownership.MaxLevel})

	return errors.Join(err, r.Err())
}

// declareAutomatic writes the note [notes.Automatic]. It precedes the Join, so that no table shows the member without it.
func (j *joiner) declareAutomatic(ctx context.Context, leader segue.NodeID) error {
	if !j.cfg.Automatic || j.declared {
		return nil
	}

	cmds, _ := notes.Automatic.Of(j.local.Start).Read(ownership.New()).Commands(notes.Marker{}) // a marker always encodes

	entry, err := j.local.Encode(cmds[0])
	if err != nil {
		return err
	}

	r, err := request.OpPropose.Ask(ctx, j.local, leader, &request.ProposeBody{Entry: entry})
	if err == nil && slices.ContainsFunc(r.Verdicts, func(v ownership.Verdict) bool { return v.Refusal == ownership.RefusedUnformed }) {
		return fmt.Errorf("the cluster is still forming: %w", segue.ErrRetry)
	}

	j.declared = err == nil

	return err
}

// leaderless extends the error of a failed search for the leader with the state of the seeds. Once the search has taken
// longer than an election, it also adds advice.
func (j *joiner) leaderless(ctx context.Context, err error) error {
	if j.ledUntil.IsZero() {
		j.ledUntil = time.Now()
	}

	if advice := j.cfg.Terms.NoLeader(); advice != "" && time.Since(j.ledUntil) > 2*j.local.ElectionLimit() {
		err = fmt.Errorf("%w%w", err, local.AdviceError(advice))
	}

	return j.withSeedFailure(ctx, err)
}

// errElsewhere stops a node that leads its own cluster while its seeds belong to another. Otherwise clients would
// find two owners for every shard.
var errElsewhere = errors.New("keep this directory, which may hold the only copy of its cluster's state; to serve that state, " +
	"stop the other cluster and start this node first or without --join; to join instead, restart with another data directory")

// elsewhere checks that the seeds of a leader that has met no peer do not belong to another cluster. It also fails
// until the seeds have been tried.
func (j *joiner) elsewhere() error {
	if len(j.cfg.Join) == 0 || j.gossip.Joined() {
		return nil
	}

	switch s := j.gossip.JoinState(); {
	case !s.Looked:
		return errors.New("waiting for a response from the seeds")
	case errors.Is(s.Err, segue.ErrWrongCluster):
		return fmt.Errorf("the data directory belongs to a single-node cluster, not to the cluster being joined: %w: %w",
			s.Err, errElsewhere)
	}

	return nil
}

// reportOwnCheckpoint reports the checkpoint that this node wrote in an earlier run. It is called before the node
// joins.
func (j *joiner) reportOwnCheckpoint(ctx context.Context, leader segue.NodeID) error {
	if j.cfg.Checkpointed == nil || j.cfg.Checkpointed() == 0 {
		return nil
	}

	return j.live.ReportCheckpoint(ctx, leader, &request.NodeBody{Node: j.local.ID, Inc: j.cfg.Checkpointed(), Start: j.local.Start})
}

// errSuperseded keeps a node from joining until it has given up its branch.
var errSuperseded = errors.New("the running cluster lacks committed entries of this node's Raft log; recording the loss")
