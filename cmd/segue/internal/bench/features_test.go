//go:build postgres && !race

package bench_test

import (
	"os"
	"testing"

	"github.com/segue-cluster/segue/cmd/segue/internal/bench"
	"github.com/segue-cluster/segue/internal/testkit/pgtest"
)

// Each part that runs on request gives its figures, and leaves no schema behind.
func TestPostgresAndOtherFeatures(t *testing.T) {
	t.Parallel()

	if err := os.Chmod(os.TempDir(), 0o711); err != nil { // TestMain made it, and PostgreSQL may run as another user
		t.Fatal(err)
	}

	server := pgtest.Start(t)

	for part, want := range map[bench.Part][]string{ //nolint:exhaustive // TestRun has the default parts
		bench.PartTimers:   {"timers.pause.p50", "timers.sigterm.client.p99"},
		bench.PartMaps:     {"maps.pause.p50", "maps.sigterm.client.p99"},
		bench.PartDurable:  {"durable.pause.p50", "durable.sigterm.client.p99"},
		bench.PartPostgres: {"postgres.pause.p50", "postgres.sigterm.client.p99"},
		bench.PartMirrors:  {"mirrors.pause.p50", "mirrors.sigterm.client.p99"},
		bench.PartWrites:   {"write.bake.large.cpu.to_small", "write.mirror.large.cpu.to_small", "write.sync.large.cpu.to_small"},
		"backup":           {"backup.size", "backup.wall.to_move", "backup.client.p99.to_move"},
		bench.PartOutage:   {"outage.postgres.to_mirror"},
	} {
		cfg := small(bench.Handoff)
		cfg.Only, cfg.Postgres = []bench.Part{part}, server.DSN
		r := run(t, cfg)

		for _, name := range want {
			if f := r.Figure("handoff." + name); f == nil || f.Least() <= 0 {
				t.Errorf("%s is %+v, want more than 0", name, f)
			}
		}

		check(t, &r)
	}

	if left := server.Exec(server.DSN, "SELECT nspname FROM pg_namespace WHERE nspname LIKE 'segue%'"); left != "" {
		t.Errorf("schemas were left behind: %s", left)
	}
}
