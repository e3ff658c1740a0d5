package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
)

// retriable reports whether "segue rollout retry" applies to an ended rollout: an automatic rollout did not
// complete, or an after_finalize or after_rollback hook failed.
func retriable(ro *admin.Rollout) bool {
	return (ro.Automatic && ro.Phase != admin.Completed) || slices.ContainsFunc(ro.Ledger.Hooks, func(h admin.HookResult) bool {
		return h.State == admin.HookFailed && h.Hook != admin.BeforeMove
	})
}

func newRolloutRetry(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "retry [REVISION]",
		Short: "Retry a failed hook or automatic rollout",
		Long: "Run the failed after_finalize or after_rollback hook of a rollout again, by default of the latest.\n" +
			"If there is none, let the nodes of a failed automatic rollout start a new one.",
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			rev, err := parseRevision(args)
			if err != nil {
				return err
			}

			return a.withClient(cmd.Context(), func(ctx context.Context, c *admin.Client) error {
				// The request is sent only once, because it is not idempotent. If the first request reran a failed
				// hook, a second would find no failed hook and retry the automatic rollout itself.
				ro, err := c.RetryRollout(ctx, rev)
				if err != nil {
					return err
				}

				text := fmt.Sprintf("retry of rollout %d to %s accepted\n", ro.Revision, render.Cell(ro.To))
				if err := a.Print(ro, func() string { return text }); err != nil {
					return err
				}

				a.Nextf("segue rollout status")

				return nil
			})
		},
	}
}
