package demo

import (
	"context"
	"errors"
	"fmt"
	"slices"

	v100 "github.com/segue-cluster/segue/examples/donation/v1.0.0/service"
	v101 "github.com/segue-cluster/segue/examples/donation/v1.0.1/service"
	v200 "github.com/segue-cluster/segue/examples/donation/v2.0.0/service"
)

// RunNode runs a node of the donation example in this process. The first argument is the
// release; the rest are the node's flags. See [Config.NodeCommand].
func RunNode(ctx context.Context, args []string) error {
	if len(args) == 0 {
		return errors.New("missing release of the donation example")
	}

	if i := slices.Index(args, tickerFlag); i > 0 {
		return runWithTicker(ctx, args[0], slices.Concat(args[1:i], args[i+1:]))
	}

	switch release, flags := args[0], args[1:]; release {
	case "1.0.0":
		return v100.Run(ctx, flags)
	case "1.0.1":
		return v101.Run(ctx, flags)
	case badRelease:
		return v101.RunBad(ctx, release, flags)
	case "2.0.0":
		return v200.Run(ctx, flags)
	default:
		return fmt.Errorf("the donation example has no release %q", release)
	}
}

// command returns the command line that starts a node of a release.
func (ns *nodes) command(release string, flags []string) []string {
	if ns.programs != "" {
		return append([]string{program(ns.programs, release)}, flags...)
	}

	return slices.Concat(ns.builtin, []string{release}, flags)
}
