package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
)

// unaccepted reports whether the gate "answers" found an unexpected difference in how the two releases handle a
// message, and no operator has accepted it yet.
func unaccepted(ro *admin.Rollout) bool {
	return ro.Ledger.Answers != nil && slices.ContainsFunc(ro.Ledger.Answers.Differences, func(d admin.Difference) bool {
		return d.Status == admin.DifferenceUnexpected
	})
}

func newRolloutAccept(a *app) *cobra.Command {
	var req admin.AcceptAnswersRequest

	cmd := &cobra.Command{
		Use:   "accept [REVISION]",
		Short: "Accept the differences that the answers gate found",
		Long: "Accept the differences that stopped a rollout, by default the latest. Later rollouts to the same release\n" +
			"compare again and ignore these fields. Once none is left, an automatic rollout starts again.",
		Example: "  segue rollout accept\n  segue rollout accept 42 --only account.balance:reply.Cents",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			rev, err := parseRevision(args)
			if err != nil {
				return err
			}

			return a.withClient(cmd.Context(), func(ctx context.Context, c *admin.Client) error {
				ro, err := c.AcceptAnswers(ctx, rev, req)
				if err != nil {
					return err
				}

				return a.printAccepted(&ro)
			})
		},
	}
	cmd.Flags().StringArrayVar(&req.Only, "only", nil, "accept only this HANDLER or HANDLER:FIELD; may be repeated")

	return cmd
}

func (a *app) printAccepted(ro *admin.Rollout) error {
	err := a.Print(ro, func() string {
		text := fmt.Sprintf("accepted differences of release %s\n", render.Cell(ro.To))
		if r := ro.Ledger.Answers; r != nil {
			text += a.AnswersText(&admin.Answers{Differences: r.Differences, OmittedUnexpected: r.OmittedUnexpected})
		}

		return text
	})

	switch {
	case err != nil:
	case unaccepted(ro):
		a.Nextf("segue rollout accept %d", ro.Revision)
	case ro.Automatic:
		a.Nextf("segue rollout status")
	default:
		a.Nextf("segue rollout start --to %s --gate answers", render.Cell(ro.To))
	}

	return err
}
