package backup_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

func TestRestoredRequestIDsReachMirrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var accounts []string
		for i := range population {
			accounts = append(accounts, account(i))
		}

		depositOnce := func(n *seguetest.Node) {
			for _, address := range accounts {
				if _, err := node.CallOnce[view](t.Context(), n.Node, "payment", address, deposit{1}); err != nil {
					t.Fatal(err)
				}
			}
		}

		c := testcluster.Volatile(seguetest.New(t))
		old := c.Start(v1())
		depositOnce(old)

		file, _ := backUp(t, old)
		c.Stop(old)

		c = testcluster.Volatile(seguetest.New(t))
		cfg := v1(node.Mirrors(1))
		cfg.Expect, cfg.Shards = 3, 6
		cfg.Join = []string{c.Addr("node1")}
		n, victim := c.Launch(cfg), c.Launch(cfg)
		c.WaitReady(n, victim, c.Launch(cfg))

		for i := range population { // shards get their mirrors after their first write
			call(t, n, fmt.Sprint("account/other", i), deposit{1})
		}

		c.Advance(5 * time.Second)
		restorePart(t, n, file, admin.RestoreSelection{Keys: accounts}, false)
		c.Kill(victim)
		c.Advance(time.Minute)
		depositOnce(n)

		for _, address := range accounts {
			wantCents(t, n, address, 1)
		}
	})
}
