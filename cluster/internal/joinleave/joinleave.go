package joinleave

import (
	"context"
	"sync"

	"github.com/segue-cluster/segue/cluster/internal/liveness"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/request"
)

// Subsystem takes this node into the cluster, and out of it.
type Subsystem struct {
	cfg   *local.Config
	local *local.Node
	live  *liveness.Subsystem

	joiner *joiner
}

// New builds the subsystem, and registers its requests.
func New(cfg *local.Config, n *local.Node, live *liveness.Subsystem) *Subsystem {
	s := &Subsystem{cfg: cfg, local: n, live: live}
	s.joiner = newJoiner(s)

	request.OpPromise.Handle(n.Mux, s.joiner.askedPromise)
	request.OpPull.Handle(n.Mux, s.relayLog)
	request.OpPredecessor.Handle(n.Mux, s.predecessorOf)

	return s
}

// Run joins the cluster, and follows the log while this node is an observer, until ctx is done. It returns early with the
// reason why this node can never join.
func (s *Subsystem) Run(ctx context.Context) error {
	var loops sync.WaitGroup
	defer loops.Wait()

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	loops.Go(func() { s.observe(ctx) })
	loops.Go(func() { s.certifyPredecessor(ctx) })

	if err := s.joiner.enter(ctx); err != nil {
		return err
	}

	<-ctx.Done()

	return nil
}
