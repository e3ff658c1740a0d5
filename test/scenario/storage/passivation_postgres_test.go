//go:build postgres && linux

package storage_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/pgtest"
)

func (m *nodeProcess) awaitPassive(want int) {
	m.t.Helper()
	m.awaitMetric("segue_passive_processes", want)
}

// Passive processes on PostgreSQL keep their state and request IDs through an outage of the
// database, a rollout, its undo and a takeover. A repeated "create" must change nothing.
func TestPostgres(t *testing.T) {
	const count = 600

	server, f := pgtest.Start(t), fleettest.New(t)
	t.Setenv(databaseVariable, server.DSN)

	start := func(release string, flags ...string) *nodeProcess {
		return newMachine(t, f, release, append(flags, "--shards", "4", "--passivate-after", "500ms", "--voters", "1")...)
	}

	old := start("1.0.0", "--expect", "1")
	old.do("create", count, 1)
	old.awaitPassive(count)

	server.Crash()

	if answer := old.try("probe", 1, 1); !strings.Contains(answer, string(segue.ErrStorage.Code())) {
		t.Errorf("a call without the database: %s, want %v", answer, segue.ErrStorage)
	}

	server.Restart()
	old.do("create", count, 1)
	old.awaitPassive(count)

	next := start("2.0.0", "--join", old.Addrs.Gossip)
	if ro := next.bake(); ro.Ledger.Moved != count {
		t.Errorf("ledger = %+v, want %d moved", ro.Ledger, count)
	}

	next.awaitPassive(count)
	next.do("create", count+10, 1) // ten are born in the newer schema
	next.awaitPassive(count + 10)

	undo, err := old.Admin.UndoRollout(t.Context(), admin.UndoRequest{})
	old.awaitPhase(undo, err, admin.Completed)
	old.awaitPassive(count + 10)
	old.do("create", count+10, 1)

	// Without a bake there is no mirror, so a takeover has only the database.
	next.Kill()

	later := start("1.1.0", "--join", old.Addrs.Gossip)
	ro, err := later.Admin.StartRollout(t.Context(), admin.StartRequest{To: later.release, Stages: []int{100}})
	later.awaitPhase(ro, err, admin.Completed)
	later.awaitPassive(count + 10)

	left := old.metric("segue_passivations_total")

	later.Kill()
	old.awaitPassive(count + 10)

	if more := old.metric("segue_passivations_total") - left; more > 0 {
		t.Errorf("the takeover brought %d processes into memory", more)
	}

	server.Exec(server.DSN, fmt.Sprintf(`UPDATE segue_records SET checksum = checksum + 1 WHERE key = 'p%s\000'::bytea`, jar(count+9)))
	old.do("create", count+9, 1)

	if answer := old.try("probe", count+10, count+9); !strings.Contains(answer, string(segue.ErrProcessLost.Code())) {
		t.Errorf("a call to a damaged process: %s, want %v", answer, segue.ErrProcessLost)
	}
}
