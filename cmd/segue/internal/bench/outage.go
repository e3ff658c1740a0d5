package bench

import (
	"context"
	"fmt"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
)

// outageCalls is how long the client goes on calling after a kill.
const outageCalls = 500 * time.Millisecond

// outages measures how long the processes of a killed owner are unavailable, when they are recovered from a mirror
// and when they are recovered from PostgreSQL.
func (b *bench) outages(ctx context.Context) error {
	const name = "handoff.outage"

	setups := map[string]setup{name + ".mirror": {workload: mirroredCarts, nodes: 3, separateMachines: true}}
	if b.Postgres != "" {
		setups[name+".postgres"] = setup{store: postgresStore, nodes: 3, separateMachines: true}
	}

	for figure, c := range setups {
		b.note("  killing an owner: %s", figure)

		if err := b.onSite(ctx, c, func(ctx context.Context, s *site) error { return b.outage(ctx, s, figure) }); err != nil {
			return fmt.Errorf("%s: %w", figure, err)
		}
	}

	b.addRatio(name+".postgres.to_mirror", name+".postgres", name+".mirror", "kills, relative to those with a mirror")

	return nil
}

// outage kills an owner that is not the Raft leader. Calls to its processes retry until they are served again, so
// the duration of the longest call is reported as the outage.
func (b *bench) outage(ctx context.Context, s *site, name string) error {
	client := s.guests.shopper(calledProcesses, b.Size)
	if err := s.fill(ctx, client); err != nil {
		return err
	}

	_, follower, err := s.settled(ctx)
	if err != nil {
		return err
	}

	calls, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()

	seen, err := underClient(ctx, func(int) error { return client.write(calls) }, func() error {
		if err := fleet.Kill(follower); err != nil {
			return err
		}

		return wait(ctx, outageCalls)
	})
	if err != nil {
		return err
	}

	b.report.add(name, seconds, seen.Max().Seconds(), seen.Count(), "calls just after kill -9 of one of three owners; the longest")

	return nil
}
