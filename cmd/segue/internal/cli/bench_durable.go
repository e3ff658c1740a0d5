package cli

import (
	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/cmd/segue/internal/bench"
)

func newBenchDurable(a *app) *cobra.Command {
	v := a.newBenchVerb(bench.Durable, "Measure writes with durability off, async and sync, against Redis").remote().writes()
	v.cmd.Long = "Measure writes over the network with one client and with many, at each level of durability and on\n" +
		"redis-server with appendfsync always. All data is written below TMPDIR."

	return v.cmd
}

func (v *benchVerb) writes() *benchVerb {
	sizeVar(v.cmd.Flags(), &v.cfg.Size, "size", v.cfg.Size, "bytes per write")

	return v.redis()
}

func (v *benchVerb) redis() *benchVerb {
	v.cmd.Flags().Var((*peerList)(&v.cfg.Peers), "peers", "system to compare with: redis, or empty for none")

	return v
}
