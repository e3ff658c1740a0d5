package cli

import (
	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/cmd/segue/internal/bench"
)

func newBenchDeploy(a *app) *cobra.Command {
	v := a.newBenchVerb(bench.Deploy, "Measure a whole deploy with --production --durability async").states()
	v.cmd.Long = "Replace three nodes with three of a release that converts every process, while a client writes over HTTP.\n" +
		"The time runs from the start of the new nodes to the exit of the old ones, without the waits for stages and bake.\n" +
		"One deploy has an automatic rollout, and another only SIGTERM. All data is written below TMPDIR."

	f := v.cmd.Flags()
	f.IntVar(&v.cfg.Shards, "shards", v.cfg.Shards, "number of shards")
	a.pathVar(f, &v.cfg.Profile, "profile", "", "write a CPU profile of each node and phase to this directory")

	return v.cmd
}
