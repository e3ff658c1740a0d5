//go:build postgres

package rollout_test

import (
	"io"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/testkit/pgtest"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/store/pgstore"
)

// The test runs the manual's statement that hands a database to another installation.
func TestPostgresRefusesStaging(t *testing.T) {
	server := pgtest.Start(t)
	dsn, cluster := server.NewDatabase(), testcluster.NewLoopback(t).Protect()

	launch := func(cookieFile string) *testcluster.Node {
		cfg, err := node.LoadConfig([]string{"--production", "--durability", "async", "--cookie-file", "unused"}, nil, io.Discard)
		if err != nil {
			t.Fatal(err)
		}

		db, err := pgstore.Open(dsn)
		if err != nil {
			t.Fatal(err)
		}

		t.Cleanup(func() { db.Close() })

		cfg.Name, cfg.Bind = "", ""
		cfg.Data, cfg.Shards = "", 8
		cfg.Join, cfg.CookieFile = []string{}, cookieFile
		cfg.Store = db
		cfg.Kinds = releaseOf("1.0.0", schema.MustDefine[meter]("counter", 1), add).Kinds

		return cluster.Launch(cfg)
	}
	awaitRefusal := func(n *testcluster.Node, reason string) {
		cluster.Await(reason, func() bool {
			err := n.Ready(t.Context())

			return err != nil && strings.Contains(err.Error(), reason)
		})
	}
	count := func(n *testcluster.Node, want int64) {
		cluster.WaitReady(n)

		if got, err := node.Call[meter](t.Context(), n.Node, "counter/a", none{}); err != nil || got.N != want {
			t.Fatalf("the counter is %+v, want %d: %v", got, want, err)
		}
	}

	production := launch("")
	count(production, 1)

	twin, staging := launch(""), launch(testcluster.NewCookieFile(t))
	awaitRefusal(twin, "in use by another running cluster")
	awaitRefusal(staging, "belongs to another installation")
	count(production, 2)

	_ = cluster.Stop(twin) // it reports its store
	cluster.MustStop(production)

	page, err := os.ReadFile("../../../docs/reference/stores.md")
	if err != nil {
		t.Fatal(err)
	}

	server.Exec(dsn, regexp.MustCompile(`DELETE FROM segue_records.*`).FindString(string(page)))
	count(staging, 3)
	cluster.MustStop(staging)
}
