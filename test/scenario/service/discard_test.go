//go:build scenarios

package service_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

func TestLastHostReportsTheStateThatItDiscards(t *testing.T) {
	const (
		message = `level=ERROR msg="no node is available to take over; this node's state will be lost"`
		counted = `processes=32 to_keep_state="start nodes with --checkpoint`
	)

	mixed := release("1.0.0", node.Durable(node.DurabilityOff))
	mixed.Kinds = append(mixed.Kinds, shelfKind())

	for name, test := range map[string]struct {
		cfg        node.Config
		durability node.Durability
		dataDir    bool
		checkpoint bool
		want       string // empty if nothing is discarded
	}{
		"in memory":             {cfg: release("1.0.0"), want: counted + " and --data-dir"},
		"with a data directory": {cfg: release("1.0.0"), dataDir: true, want: counted + ","},
		"beside a durable kind": {cfg: mixed, durability: node.DurabilitySync, dataDir: true, want: counted + ","},
		"with a checkpoint":     {cfg: release("1.0.0"), dataDir: true, checkpoint: true},
		"durable":               {cfg: release("1.0.0"), durability: node.DurabilitySync, dataDir: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := test.cfg
				cfg.Durability, cfg.Checkpoint = test.durability, test.checkpoint

				if test.dataDir {
					cfg.DataDir = t.TempDir()
				}

				c := testcluster.Volatile(seguetest.New(t))
				n := c.Start(cfg)
				eachKey(func(key string) { add(t, n, key, 1) })

				if err := c.Stop(n); err != nil {
					t.Fatal(err)
				}

				if log := n.Logs(); strings.Contains(log, message) != (test.want != "") || !strings.Contains(log, test.want) {
					t.Errorf("want a report of discarded state with %q, or none if that is empty; the log is:\n%s", test.want, log)
				}
			})
		})
	}
}
