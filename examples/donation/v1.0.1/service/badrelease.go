package service

import (
	"context"

	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// RunBad runs a faulty build of this release, for "segue demo --bad-release". Its step stores the total in tenths
// of a cent, but its handlers still expect cents. The step is reversible, so converting a state to this release
// and back does not reveal the bug.
func RunBad(ctx context.Context, name string, args []string) error {
	cfg, err := Config(args)
	if err != nil {
		return err
	}

	const tenths = 10

	state := schema.MustDefine[campaign]("campaign", 3, currencyStep(), schema.Lens(2, "Keep the total in tenths of a cent.",
		schema.Convert("Total",
			func(n int64) (int64, error) { return n * tenths, nil },
			func(n int64) (int64, error) { return n / tenths, nil })))
	cfg.Release = name
	cfg.Kinds = []node.Kind{kindOf(state)}
	cfg.StateLock = ""

	return run(ctx, cfg)
}
