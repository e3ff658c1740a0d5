package cli

import (
	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/cmd/segue/internal/bench"
)

func newBenchMirror(a *app) *cobra.Command {
	v := a.newBenchVerb(bench.Mirror, "Measure mirrored writes, against Redis with a replica").remote().writes()
	v.cmd.Long = "Measure writes over the network with one client and with many, on a node with a mirror and on\n" +
		"redis-server with a replica. Redis clients send SET and WAIT 1 in one round trip. Then repeat both with\n" +
		"durability async and appendfsync everysec, and with the default, sync, and appendfsync always.\n" +
		"All data is written below TMPDIR."

	return v.cmd
}
