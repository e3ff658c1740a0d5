package joinleave

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/consensus"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/voters"
)

const (
	relayHold    = 250 * time.Millisecond // an idle pull is answered after this, as a heartbeat; Raft's timeout is 1 s
	relayTimeout = time.Second
	relayRetry   = 50 * time.Millisecond
	// While its pulls keep failing, an observer sends one in every leaderEvery to the leader. The observer may be
	// cut off from the other servers (the nodes in Raft's configuration), or know only servers that have left.
	leaderEvery = 3
)

// relayLog answers [request.OpPull].
func (s *Subsystem) relayLog(ctx context.Context, from segue.NodeID, b *request.PullBody) (*request.PulledBody, error) {
	if b.Request == nil {
		return &request.PulledBody{Servers: s.local.ServerIDs()}, nil
	}

	batch, err := s.local.Raft.Relay(ctx, from, b.Request, relayHold)

	return &request.PulledBody{Batch: batch}, err
}

// An observer follows the log while the leader does not replicate to this node. It pulls
// from one server at a time, so the leader's work does not grow with the cluster.
type observer struct {
	*Subsystem

	source   segue.NodeID   // the server to pull from; zero until one is chosen
	servers  []segue.NodeID // as the leader listed them; nil: use the local configuration
	failures int            // consecutive failed pulls
}

// observe runs the observer from when the leader admits this node until ctx is done.
func (s *Subsystem) observe(ctx context.Context) {
	select {
	case <-s.joiner.admitted:
	case <-ctx.Done():
		return
	}

	o := observer{Subsystem: s}

	for ctx.Err() == nil {
		if !o.needed() {
			o = observer{Subsystem: s}

			clock.Pause(ctx, relayHold)

			continue
		}

		if err := o.pull(ctx); err != nil {
			s.cfg.Logger.DebugContext(ctx, "failed to pull the Raft log", "from", o.source, "err", err)
			o.source = segue.NodeID{}
			o.failures++

			clock.Pause(ctx, min(relayRetry*time.Duration(o.failures), relayHold))
		}
	}
}

// needed reports whether this node is, or may be, outside Raft's configuration. A removed server does not learn that
// its removal was committed, and receives no further entries. Only gossip can then show that the cluster has grown
// large enough to have observers.
func (o *observer) needed() bool {
	if !o.local.Raft.Configured(o.local.ID) {
		return !o.local.Machine.Stopped()
	}

	if _, led := o.local.Raft.Leader(); led {
		return false
	}

	live := slices.DeleteFunc(o.local.Gossip.Members(), func(m gossip.Member) bool { return !m.Status.Live() })

	return max(len(o.local.ServerIDs()), len(live)) > voters.Standbys
}

// pull makes one exchange with the source.
func (o *observer) pull(ctx context.Context) error {
	leads, err := o.chooseSource(ctx)
	if err != nil {
		return err
	}

	grant := o.local.LastGrant.Load()

	advanced, err := o.local.Raft.Pull(ctx, func(ctx context.Context, req *consensus.RelayRequest) (*consensus.RelayBatch, error) {
		b, err := o.ask(ctx, o.source, req)
		if err == nil && b.Batch == nil {
			err = fmt.Errorf("the answer has no batch: %w", segue.ErrInternal)
		}

		return b.Batch, err
	})
	if err != nil {
		return err
	}

	// Fail, and so change the source, if it sent nothing although the last lease grant shows that the leader has
	// more entries. A server with a full or stalled disk still hears the leader, but receives no entries.
	if !advanced && grant != nil && o.local.Raft.Progress().Applied < grant.Applied {
		return errors.New("the relaying node is behind the leader")
	}

	o.servers, o.failures = nil, 0
	if leads {
		o.source = segue.NodeID{}
	}

	return nil
}

// chooseSource sets the source if there is none, and reports whether it is the leader.
func (o *observer) chooseSource(ctx context.Context) (leads bool, err error) {
	leader, _ := o.local.Raft.Leader()
	if !o.source.IsZero() {
		return o.source == leader, nil
	}

	servers := slices.Clone(o.servers)
	if servers == nil {
		servers = o.local.ServerIDs()
	}

	fallBack := o.failures%leaderEvery == leaderEvery-1

	if len(servers) == 0 || fallBack {
		leader, err = o.local.FindLeader(ctx)
		if err != nil {
			return false, err
		}

		b, err := o.ask(ctx, leader, nil)
		if err != nil {
			return false, err
		}

		o.servers = slices.DeleteFunc(b.Servers, func(id segue.NodeID) bool { return id == leader })
		servers = slices.Clone(o.servers)
	}

	servers = slices.DeleteFunc(servers, func(id segue.NodeID) bool { return id == leader || id == o.local.ID })

	o.source = leader
	if len(servers) > 0 && !fallBack {
		o.source = servers[rand.N(len(servers))]
	}

	if o.source.IsZero() {
		return false, segue.ErrNoLeader
	}

	return o.source == leader, nil
}

func (o *observer) ask(ctx context.Context, node segue.NodeID, req *consensus.RelayRequest) (request.PulledBody, error) {
	ctx, cancel := context.WithTimeout(ctx, relayTimeout)
	defer cancel()

	b, err := request.OpPull.Ask(ctx, o.local, node, &request.PullBody{Request: req})
	if o.local.Branch.Excludes(o.local.Introductions.Start(node)) { // checked after the request, whose handshake reveals a divergence
		return request.PulledBody{}, fmt.Errorf("the Raft log of node %s has diverged: %w", node, segue.ErrRetry)
	}

	return b, err
}
