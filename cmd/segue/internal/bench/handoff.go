package bench

import (
	"context"
	"fmt"

	"github.com/segue-cluster/segue/admin"
)

// handoff measures moves between nodes and their effect on clients. For comparison, it first measures the other
// systems in [Config.Peers].
func (b *bench) handoff(ctx context.Context) error {
	if err := b.peers(ctx); err != nil {
		return err
	}

	defer b.addToPeers()

	for _, d := range deployments() {
		if !b.selected(d.part) {
			continue
		}

		if err := b.deploy(ctx, &d); err != nil {
			return fmt.Errorf("%s: %w", d.what, err)
		}
	}

	if b.selected(PartWrites) {
		if err := b.writeCosts(ctx); err != nil {
			return fmt.Errorf("small writes: %w", err)
		}
	}

	if b.selected(PartBackup) {
		if err := b.backup(ctx); err != nil {
			return fmt.Errorf("backup: %w", err)
		}
	}

	return nil
}

// addSpent reports the time, CPU time and throughput of a move of all states.
func (b *bench) addSpent(name string, s spent) {
	of, n := fmt.Sprintf("processes of %d bytes as msgpack, all at once", b.Size), uint64(b.Processes)

	b.report.add(name+".wall", seconds, s.wall.Seconds(), n, of)
	b.report.add(name+".cpu", seconds, s.cpu.Seconds(), n, of+", both sides, until the handoff completes")
	b.report.add(name+".throughput", mebibytes, float64(b.Processes*b.Size)/mebibyte/s.wall.Seconds(), n, of)
}

// addPauses reports the pauses in a rollout's ledger. It fails if any process was lost or did not move.
func (b *bench) addPauses(name string, ro *admin.Rollout) error {
	l := &ro.Ledger
	if l.Moved < uint64(b.Processes) || l.Lost > 0 || len(l.Held) > 0 {
		return fmt.Errorf("rollout to %s: %d of %d processes moved, %d lost, %d shards held",
			ro.To, l.Moved, b.Processes, l.Lost, len(l.Held))
	}

	for _, q := range [...]struct {
		name  string
		value float64
	}{{"p50", l.PauseMS.P50}, {"p99", l.PauseMS.P99}, {"max", l.PauseMS.Max}} {
		b.report.add(name+".pause."+q.name, milliseconds, q.value, l.Moved, "process handoffs, from freeze to activation, as "+
			"recorded in the ledger")
	}

	return nil
}
