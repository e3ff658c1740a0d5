package demo

import (
	"context"
	"fmt"
	"time"

	v100 "github.com/segue-cluster/segue/examples/donation/v1.0.0/service"
	v101 "github.com/segue-cluster/segue/examples/donation/v1.0.1/service"
	v200 "github.com/segue-cluster/segue/examples/donation/v2.0.0/service"
	"github.com/segue-cluster/segue/internal/testkit/fleet/ticker"
	"github.com/segue-cluster/segue/node"
)

const (
	tickerFlag     = "--with-ticker" // makes [RunNode] add the ticker kind; see [Followers]
	tickerClients  = 32
	tickerInterval = 100 * time.Millisecond
)

// Followers counts the events seen by clients that follow the ticker, an extra process whose event type changes in
// the rollout. The counts are zero with [Config.Programs], [Config.PowerLosses] or [Config.BadRelease], which run
// without the ticker.
type Followers struct {
	Clients    int    `json:"clients"`
	Events     uint64 `json:"events"` // events whose write was acknowledged
	Deliveries uint64 `json:"deliveries"`
	Missed     uint64 `json:"missed"`
	Repeated   uint64 `json:"repeated"`
	Left       uint64 `json:"left"` // times that a client was wrongly reported to have stopped following
}

func (d *demonstration) hasTicker() bool {
	return d.cfg.Programs == "" && len(d.cfg.NodeCommand) > 0 && d.cfg.PowerLosses == 0 && !d.cfg.BadRelease
}

// moveWithFollowers runs [demonstration.move] while clients follow the ticker, if the nodes have one.
func (d *demonstration) moveWithFollowers(ctx context.Context) error {
	if !d.hasTicker() {
		return d.move(ctx)
	}

	audience, err := ticker.Start(ctx, d.calls.next, tickerClients, tickerInterval)
	if err != nil {
		return fmt.Errorf("start the followers: %w", err)
	}
	defer audience.Close()

	d.report.Followers.Clients = tickerClients

	err = d.move(ctx)
	if err != nil {
		return err
	}

	result, err := audience.Finish(ctx)
	if err == nil {
		d.report.Followers = Followers(result)
	}

	return err
}

// runWithTicker runs a node of the donation example that also has the ticker.
func runWithTicker(ctx context.Context, release string, flags []string) error {
	configure := map[string]func([]string) (node.Config, error){From: v100.Config, "1.0.1": v101.Config, "2.0.0": v200.Config}[release]
	if configure == nil {
		return fmt.Errorf("the donation example has no release %q with a ticker", release)
	}

	cfg, err := configure(flags)
	if err != nil {
		return err
	}

	added := ticker.Second
	if release == From {
		added = ticker.First
	}

	cfg.Kinds = append(cfg.Kinds, added())
	cfg.StateLock = "" // skip the check against the example's state.lock, which lacks the ticker's schemas

	ctx, stop := node.Signals(ctx)
	defer stop()

	n, err := node.New(cfg)
	if err != nil {
		return err
	}

	return n.Run(ctx)
}
