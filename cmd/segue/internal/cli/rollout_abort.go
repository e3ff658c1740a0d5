package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
)

func newRolloutAbort(a *app) *cobra.Command {
	var (
		req   admin.AbortRequest
		watch watchFlags
	)

	cmd := &cobra.Command{
		Use:   "abort [REVISION]",
		Short: "Roll back a rollout in progress",
		Long: "Roll back a rollout in progress, by default the latest. To abort an undo, give its revision.\n\n" +
			"With --watch, exits with 0 once all shards are back. Other watchers of the rollout exit with 11.",
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			rev, err := parseRevision(args)
			if err != nil {
				return err
			}

			req.Actor = a.actor()

			return a.withClientFor(cmd.Context(), watch.limit(), func(ctx context.Context, c *admin.Client) error {
				asking, done := watch.asking(ctx)
				defer done()

				ro, err := retry(asking, a, func(ctx context.Context) (admin.Rollout, error) { return c.AbortRollout(ctx, rev, req) })
				if err != nil {
					return err
				}

				text := fmt.Sprintf("rollout %d is %s: its shards are returning to %s", ro.Revision, ro.Phase, render.Cell(ro.From))

				if watch.on {
					a.Notef("%s", text)

					return a.follow(ctx, c, ro, watch, func(ro admin.Rollout) error {
						if ro.Phase == admin.RolledBack {
							return nil
						}

						return outcomeOf(ro)
					})
				}

				if err := a.Print(ro, func() string { return text + "\n" }); err != nil {
					return err
				}

				a.Nextf("segue rollout status %d --watch", ro.Revision)

				return nil
			})
		},
	}
	cmd.Flags().StringVar(&req.Reason, "reason", "", "reason to record")
	watch.add(cmd)

	return cmd
}

func newRolloutUndo(a *app) *cobra.Command {
	var (
		req   admin.UndoRequest
		watch watchFlags
	)

	cmd := &cobra.Command{
		Use:   "undo",
		Short: "Roll back the last completed or baking rollout",
		Long: "Move all shards back to the previous release in one stage. Nodes of that release must be members. If\n" +
			"you deploy from a repository, revert there too, or the newer release may be redeployed.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			req.Actor = a.actor()
			if req.RequestID == "" {
				req.RequestID = newRequestID()
			}

			return a.beginExtending(cmd.Context(), watch, req.RequestID,
				func(ctx context.Context, c *admin.Client) (admin.Rollout, error) { return c.UndoRollout(ctx, req) })
		},
	}
	f := cmd.Flags()
	f.StringVar(&req.Reason, "reason", "", "reason to record")
	f.StringVar(&req.RequestID, "request-id", "", "idempotency key (default random)")
	watch.add(cmd)

	return cmd
}
