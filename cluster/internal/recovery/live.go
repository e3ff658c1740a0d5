package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/cluster/consensus"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A Plan is the state of a cluster before or after [Subsystem.Recover].
type Plan struct {
	Cluster    string
	Generation uint64
	// Base is the name of the survivor with the most recent log, which ends at Last.
	Base   string
	Last   consensus.Position
	Voters []Voter
	// Leader is the name of a responding node that leads, "" if there is none.
	Leader    string
	Recovered bool
}

// A Voter is a voter of the generation that lost its quorum.
type Voter struct {
	Name          string
	ID            segue.NodeID
	Lost, Answers bool
}

// A survey is what a node knows about a recovery: its own log and the responding nodes.
type survey struct {
	*Directory

	survivors map[segue.NodeID]local.Survivor
	base      local.Survivor
}

// Recover begins the next generation after the permanent loss of a majority of voters,
// without stopping any node. The lost nodes are given by name or ID; without any, it only
// returns the plan. The responding node with the most recent log becomes the only voter,
// whichever node is asked, and every survivor keeps its state.
//
// It returns [segue.ErrRefused] if the cluster has a leader, a lost node responds or a
// majority remains. Unless force is set, it also refuses if a survivor would have to exit
// because it is ahead of every node that can lead the recovery. A lost voter that is in fact
// running remains a second owner of its shards until it reaches a survivor.
func (s *Subsystem) Recover(ctx context.Context, lost []string, force bool) (Plan, error) {
	found, err := s.survey(ctx)
	if err != nil {
		return Plan{}, err
	}

	ids, err := found.Find(lost)
	if err != nil {
		return Plan{}, err
	}

	plan := found.plan(ids)
	if len(ids) == 0 {
		return plan, nil
	}

	order := &request.RecoverBody{Generation: plan.Generation, Lost: ids, Force: force}
	if err := found.check(order); err != nil {
		return Plan{}, err
	}

	if err := request.OpRecover.Tell(ctx, s.local, found.base.Node, order); err != nil {
		if answer := new(request.RemoteError); !errors.As(err, &answer) {
			err = fmt.Errorf("%w: %w", segue.ErrOutcomeUnknown, err)
		}

		return Plan{}, fmt.Errorf("recover on %s: %w", plan.Base, err)
	}

	if err := s.local.Machine.Until(ctx, func(t *ownership.Table) bool { return t.Generation > order.Generation }); err != nil {
		return Plan{}, fmt.Errorf("%s has recovered the cluster, but this node does not follow it yet: %w: %w",
			plan.Base, segue.ErrOutcomeUnknown, err)
	}

	plan.Generation = plan.Generation + 1
	plan.Leader = plan.Base
	plan.Recovered = true

	return plan, nil
}

// survey replays this node's log and asks every node in it for its position.
func (s *Subsystem) survey(ctx context.Context) (*survey, error) {
	if !s.local.Raft.HasState() {
		return nil, fmt.Errorf("%s has never joined the cluster; send the request to a surviving member: %w", s.cfg.Name, segue.ErrRefused)
	}

	r, err := readRecovery(s.local.ID, s.local.Raft.Recover)
	if err != nil {
		return nil, fmt.Errorf("read the log of %s: %w", s.cfg.Name, err)
	}

	found := &survey{Directory: r, survivors: map[segue.NodeID]local.Survivor{}}

	var (
		asking sync.WaitGroup
		mu     sync.Mutex // guards s.survivors
	)

	for _, id := range r.nodes() {
		asking.Go(func() {
			if v, ok := s.probeSurvivor(ctx, id); ok {
				mu.Lock()
				defer mu.Unlock()

				found.survivors[id] = v
			}
		})
	}

	asking.Wait()

	for id, v := range found.survivors {
		if m, member := r.Table.Members[id]; member && (!m.Fenced || m.Durable) && v.Compare(&found.base) > 0 {
			found.base = v
		}
	}

	if found.base.End == (consensus.Position{}) {
		return nil, fmt.Errorf("no responding member can lead a recovery: %w", segue.ErrRefused)
	}

	return found, nil
}

func (s *Subsystem) probeSurvivor(ctx context.Context, id segue.NodeID) (local.Survivor, bool) {
	status, err := s.local.StatusOf(ctx, id)
	if err != nil || status.Node != id {
		return local.Survivor{}, false
	}

	ctx, cancel := context.WithTimeout(ctx, local.AskTimeout)
	defer cancel()

	end, _ := request.OpLogEnd.Ask(ctx, s.local, id, &struct{}{}) // on failure end is zero, so the recovery will not start from its log

	return local.Survivor{Status: status, End: consensus.Position(end)}, true
}

func (s *survey) plan(lost []segue.NodeID) Plan {
	p := Plan{Cluster: s.Table.Cluster, Generation: s.Table.Generation, Base: s.base.Name, Last: s.base.End, Leader: s.leader()}

	for _, id := range s.Voters {
		_, answers := s.survivors[id]
		p.Voters = append(p.Voters, Voter{Name: s.Name(id), ID: id, Lost: slices.Contains(lost, id), Answers: answers})
	}

	slices.SortFunc(p.Voters, func(a, b Voter) int { return cmp.Compare(a.Name, b.Name) })

	return p
}

func (s *survey) leader() string {
	for id, v := range s.survivors {
		if v.Leader == id {
			return v.Name
		}
	}

	return ""
}

// check returns why a recovery must not be carried out.
func (s *survey) check(b *request.RecoverBody) error {
	if leader := s.leader(); leader != "" {
		return fmt.Errorf("the cluster has a leader, %s, and needs no recovery: %w", leader, segue.ErrRefused)
	}

	for id, v := range s.survivors {
		switch {
		case v.Generation > b.Generation:
			return fmt.Errorf("%s is already in generation %d; the other nodes will follow it: %w", v.Name, v.Generation, segue.ErrRefused)
		case slices.Contains(b.Lost, id):
			return fmt.Errorf("%s is not lost: it responds: %w", v.Name, segue.ErrRefused)
		case !v.Leader.IsZero():
			return fmt.Errorf("%s is still in contact with the leader, %s; check the network: %w",
				v.Name, s.Name(v.Leader), segue.ErrRefused)
		case v.Applied > s.base.End.Index && !b.Force:
			return fmt.Errorf("%s has the most recent log but cannot lead a recovery while running; recover its data directory, "+
				"or use force, which makes it exit and lose its unmirrored state: %w", v.Name, segue.ErrRefused)
		}
	}

	return s.Needed(b.Lost)
}

// serveRecovery handles [request.OpRecover].
func (s *Subsystem) serveRecovery(ctx context.Context, from segue.NodeID, b *request.RecoverBody) (*request.LogEndBody, error) {
	if err := s.refound(ctx, b); err != nil {
		return nil, err
	}

	return s.local.ServeLogEnd(ctx, from, &struct{}{})
}

// refound makes this node the only voter of the next generation. It repeats all checks,
// because it may see other nodes than the sender did.
func (s *Subsystem) refound(ctx context.Context, b *request.RecoverBody) error {
	found, err := s.survey(ctx)
	if err != nil {
		return err
	}

	if err := found.check(b); err != nil {
		return err
	}

	if found.base.Node != s.local.ID {
		return fmt.Errorf("%s has a more recent log; send the request to that node: %w", found.base.Name, segue.ErrRefused)
	}

	others, image := found.next(b.Lost)
	s.cfg.Logger.WarnContext(ctx, "recovering from the loss of a quorum", "generation", image.Table.Generation, "lost", b.Lost)

	return s.local.Raft.Refound(ctx, found.raft, others, image)
}
