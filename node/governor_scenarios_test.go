//go:build scenarios

package node_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

func TestGovernorShedsMirrors(t *testing.T) {
	t.Parallel()

	kind := walletKind(node.Mirrors(1))

	runGoverned(t, kind, func(g governed) {
		const wallets = 50

		g.Start(releaseWith("1.0.0", kind))
		g.Start(releaseWith("1.0.0", kind))

		for i := range wallets {
			if _, err := node.Call[struct{}](g.ctx, g.n.Node, fmt.Sprint("wallet/", i), paid{Cents: 1}); err != nil {
				g.tb.Fatal(err)
			}
		}

		time.Sleep(70 * time.Second)
		g.use(80)
		time.Sleep(2 * time.Minute)

		owners, err := g.n.Admin().Owners(g.tb.Context(), admin.OwnerFilter{})
		if full := g.n.Name().String(); err != nil ||
			slices.ContainsFunc(owners, func(o admin.Owner) bool { return o.Owner == full || o.Mirror == full || o.Mirror == "" }) {
			g.tb.Errorf("owners = %+v, %v; want two copies of each shard, and none on %s", owners, err, full)
		}
	})
}
