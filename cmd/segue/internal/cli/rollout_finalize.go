package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/admin"
)

func newRolloutFinalize(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "finalize [REVISION]",
		Short: "End a rollout's bake period early",
		Long: "End the bake period of a rollout, by default the latest. The old nodes drop their copies, so a later\n" +
			"undo has to transfer all state. This also ends the mirroring that follows a completed automatic rollout.",
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			rev, err := parseRevision(args)
			if err != nil {
				return err
			}

			return a.withClient(cmd.Context(), func(ctx context.Context, c *admin.Client) error {
				ro, err := retry(ctx, a, func(ctx context.Context) (admin.Rollout, error) { return c.FinalizeRollout(ctx, rev) })
				if err != nil {
					return err
				}

				if err := a.Print(ro, func() string { return fmt.Sprintf("rollout %d is %s\n", ro.Revision, ro.Phase) }); err != nil {
					return err
				}

				if !ro.Phase.Ended() {
					a.Nextf("segue rollout status %d --watch", ro.Revision)
				}

				return nil
			})
		},
	}
}
