package recovery

import (
	"context"
	"sync"

	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/request"
)

// Subsystem recovers a running node.
type Subsystem struct {
	cfg   *local.Config
	local *local.Node
}

// New builds the subsystem, and registers its requests.
func New(cfg *local.Config, n *local.Node) *Subsystem {
	s := &Subsystem{cfg: cfg, local: n}

	request.OpRecover.Handle(n.Mux, s.serveRecovery)
	request.OpRewound.Handle(n.Mux, s.recordRewind)

	return s
}

// Run watches for other branches and other clusters, until ctx is done.
func (s *Subsystem) Run(ctx context.Context) {
	var loops sync.WaitGroup
	defer loops.Wait()

	loops.Go(func() { s.watchBranches(ctx) })
	s.watchConditions(ctx)
}
