package e2e_test

import (
	"testing"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// An operator has a node leave through another one. Its program is told as by a SIGTERM, and
// ends well.
func TestLeaveEndsTheProgram(t *testing.T) {
	t.Parallel()

	ctx := fleettest.Context(t, within)

	f := &fixture{t: t, shards: 4}
	f.form(ctx, 1, 1, 2)

	stays, leaves := f.nodes[1], f.nodes[2]
	if _, err := stays.admin.Leave(ctx, leaves.Name); err != nil {
		t.Fatal(err)
	}

	f.ends(leaves)
}
