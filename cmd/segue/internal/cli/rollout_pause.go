package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
)

func newRolloutPause(a *app) *cobra.Command {
	var req admin.PauseRequest

	cmd := &cobra.Command{
		Use:   "pause [REVISION]",
		Short: "Pause a rollout",
		Long: "Pause a rollout, by default the latest, until it is resumed or aborted. The shards of the current\n" +
			"stage still finish moving.",
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			rev, err := parseRevision(args)
			if err != nil {
				return err
			}

			req.Actor = a.actor()

			return a.withClient(cmd.Context(), func(ctx context.Context, c *admin.Client) error {
				ro, err := retry(ctx, a, func(ctx context.Context) (admin.Rollout, error) { return c.PauseRollout(ctx, rev, req) })
				if err != nil {
					return err
				}

				text := fmt.Sprintf("rollout %d to %s is %s at stage %d of %d\n",
					ro.Revision, render.Cell(ro.To), ro.Phase, ro.Stage, len(ro.Stages))
				if err := a.Print(ro, func() string { return text }); err != nil {
					return err
				}

				a.Nextf("%s", render.NextCommands(&ro.RolloutSummary))

				return nil
			})
		},
	}
	cmd.Flags().StringVar(&req.Reason, "reason", "", "reason to record")

	return cmd
}
