package node_test

import (
	"testing"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/net/transport"
	"github.com/segue-cluster/segue/node"
)

// Without a leader, the table still lists mirrors that have died. An orchestrator may delete the disk of a node
// that exits cleanly, so that node must not rely on them.
func TestStopWithUnconfirmedMirrors(t *testing.T) {
	t.Parallel()

	for _, level := range []node.Durability{node.DurabilityOff, node.DurabilitySync} {
		inRack(t, string(level), node.Config{Expect: 3, Durability: level}, func(t *testing.T, r *rack) {
			t.Helper()

			r.cfg.Kinds = []node.Kind{counterWith(schema.MustDefine[counter]("counter", 1), node.Mirrors(1))}
			list := r.form(3)

			r.Kill(list[1:]...)
			says(t, r.Stop(list[0]), "no leader confirmed", "data directory")
		})
	}
}

// An owner and its mirror must not both exit cleanly while only their disks have the shard.
func TestStopTogetherWithTheMirrors(t *testing.T) {
	t.Parallel()

	for _, level := range []node.Durability{node.DurabilityOff, node.DurabilitySync} {
		inRack(t, string(level), node.Config{Durability: level}, func(t *testing.T, r *rack) {
			t.Helper()

			r.cfg.Kinds = []node.Kind{counterWith(schema.MustDefine[counter]("counter", 1), node.Mirrors(1))}
			pair := r.form(2)

			r.block(transport.Handoff)
			r.WaitReady(r.boot(2, 2))

			says(t, r.Stop(pair...), "could not be handed over", "data directory")
		})
	}
}
