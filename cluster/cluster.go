package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/segue-cluster/segue/cluster/internal/joinleave"
	"github.com/segue-cluster/segue/cluster/internal/leader"
	"github.com/segue-cluster/segue/cluster/internal/liveness"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/cluster/internal/recovery"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/cluster/internal/stopstate"
	"github.com/segue-cluster/segue/internal/net/rpc"
)

// A [Cluster] has the methods of the three upper subsystems, which nothing else imports.
type (
	recovering = recovery.Subsystem
	joining    = joinleave.Subsystem
	leading    = leader.Subsystem
)

// A Cluster is one node's control plane. It is safe for concurrent use.
type Cluster struct {
	*recovering
	*joining
	*leading

	// Peers carries requests to other nodes.
	Peers *rpc.Pool

	cfg   *Config
	local *local.Node
	live  *liveness.Subsystem

	cookieMu sync.Mutex // held while the keys are changed
}

// ErrNobody is returned by Leave when no node can take this node's shards, so that leaving would lose them.
var ErrNobody = joinleave.ErrNobody

// A RebuiltError ends a node whose build is another release than its name says.
type RebuiltError = joinleave.RebuiltError

// New binds the ports and opens the data directory. It starts nothing. The caller must run or
// close the result.
func New(cfg Config) (*Cluster, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("cluster: config: %w", err)
	}

	cfg = cfg.WithDefaults()

	n, err := local.New(&cfg)
	if err != nil {
		return nil, err
	}

	c := &Cluster{Peers: n.Peers, cfg: &cfg, local: n, live: liveness.New(&cfg, n)}
	c.leading = leader.New(c.cfg, n, c.live)
	c.joining = joinleave.New(c.cfg, n, c.live)
	c.recovering = recovery.New(c.cfg, n)

	request.OpAsk.Handle(n.Mux, c.asked)
	request.OpCookie.Handle(n.Mux, c.changeCookie)

	return c, nil
}

// Close releases the resources of a Cluster that was never run.
func (c *Cluster) Close() error { return c.local.Close() }

// Run participates in the cluster until ctx is done, and returns after its goroutines have
// exited. It does not hand off shards: call Leave first. It may be called only once.
func (c *Cluster) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	if err := c.local.HoldLocks(c.local.Identity.Keys()); err != nil {
		c.cfg.Logger.WarnContext(ctx, "death detection is unavailable; peers on this host will rely on timeouts", "err", err)
	}

	c.local.Yielder.Resume()

	// The transport, gossip, Raft and RPC stop last, because the other loops use them.
	base, stop := context.WithCancelCause(context.WithoutCancel(ctx))
	defer stop(nil)

	var lower, upper sync.WaitGroup

	errs := make(chan error, 8)
	run := func(wg *sync.WaitGroup, ctx context.Context, what string, f func(context.Context) error) {
		wg.Go(func() {
			if err := f(ctx); err != nil {
				errs <- fmt.Errorf("%s: %w", what, err)
				cancel(err)
			}
		})
	}

	run(&lower, base, "data port", c.local.Transport.Run)
	run(&lower, base, "rpc", c.local.Peers.Run)

	if err := c.Vet(ctx); err != nil {
		errs <- fmt.Errorf("join: %w", errors.Join(err, c.local.Gossip.Close()))

		stop(err)
		lower.Wait()

		return c.closed(errs)
	}

	run(&lower, base, "gossip", c.local.Gossip.Run)
	run(&lower, base, "raft", c.local.Raft.Run)
	run(&upper, ctx, "join", c.joining.Run)

	for _, loop := range []func(context.Context){c.local.Run, c.live.Run, c.leading.Run, c.recovering.Run} {
		upper.Go(func() { loop(ctx) })
	}

	<-ctx.Done()
	c.local.Stop.Apply(stopstate.End)
	upper.Wait()
	stop(context.Cause(ctx))
	lower.Wait()

	return c.closed(errs)
}

// closed releases the node after Run, and joins all errors.
func (c *Cluster) closed(errs chan error) error {
	close(errs)

	var all []error
	for err := range errs {
		all = append(all, err)
	}

	return errors.Join(append(all, c.local.Release())...)
}
