package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
)

func newRolloutResume(a *app) *cobra.Command {
	var req admin.ResumeRequest

	cmd := &cobra.Command{
		Use:     "resume [REVISION]",
		Aliases: []string{"promote"},
		Short:   "Resume a paused or waiting rollout (alias: promote)",
		Long: "Resume a rollout, by default the latest, even if its gates have no data. Processes quarantined so\n" +
			"far no longer count against --max-quarantined. Gates and the bake period still apply, also with\n" +
			"--full.",
		Example: "  segue rollout resume\n  segue rollout promote --full --reason \"10 % looked good for a day\"",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			rev, err := parseRevision(args)
			if err != nil {
				return err
			}

			return a.withClient(cmd.Context(), func(ctx context.Context, c *admin.Client) error {
				before, err := c.Rollout(ctx, rev)
				if err != nil {
					return err
				}

				req.Actor = a.actor()

				// A rollout with a stage time waits after each stage. If a response is lost, the request ID keeps
				// the retry from ending the next wait too.
				req.RequestID = newRequestID()

				ro, err := retry(ctx, a, func(ctx context.Context) (admin.Rollout, error) {
					return c.ResumeRollout(ctx, before.Revision, req)
				})
				if err != nil {
					return err
				}

				text := fmt.Sprintf("rollout %d to %s is %s\n", ro.Revision, render.Cell(ro.To), ro.Phase)
				if err := a.Print(ro, func() string { return text }); err != nil {
					return err
				}

				a.Nextf("segue rollout status %d --watch", ro.Revision)

				return nil
			})
		},
	}
	cmd.Flags().BoolVar(&req.Full, "full", false, "move all remaining shards now, skipping stages and waits")
	cmd.Flags().StringVar(&req.Reason, "reason", "", "reason to record")

	return cmd
}
