//go:build e2e

package redeploy_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/pgtest"
)

// Under writes, the example goes from no durability to the embedded store and then to PostgreSQL,
// each by a rollout. It survives a kill of all nodes on both stores.
func TestGrowFromMemoryToPostgreSQL(t *testing.T) {
	t.Parallel()

	const campaigns = 200

	db := pgtest.Start(t)
	d := deploy(t, current.program(t, "1.0.0"))
	ds := openCampaigns(d, campaigns, "USD")

	// Campaigns that nothing writes reach each store only through the rollout.
	ds.dollars = ds.dollars[:campaigns/2]

	stop := ds.write()
	defer stop()

	grow := func(release string, s storage) {
		program := s.program(current, t, release)

		ds.awaitDollars()
		d.flags = s.flags
		d.start(program, d.allocate(replicas))
		d.rollOut(release, admin.Completed)
		d.stop(replicas)
		ds.crash(program, program, program)
	}

	grow("1.0.1", embedded())
	grow("2.0.0", postgres(db.DSN))

	rows, err := strconv.Atoi(strings.TrimSpace(db.Exec(db.DSN, "SELECT count(*) FROM segue_records")))
	if err != nil || rows < campaigns {
		t.Errorf("the database has %d records, %v, want at least %d", rows, err, campaigns)
	}

	stop()
	ds.audit()
}
