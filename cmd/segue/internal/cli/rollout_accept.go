package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

func newRolloutAccept(a *app) *cobra.Command {
	var req admin.AcceptAnswersRequest

	cmd := &cobra.Command{
		Use:   "accept [REVISION]",
		Short: "Accept an intended change that stopped a rollout",
		Long: "Accept what stopped a rollout, by default the latest: the differences that the gate answers found, or the\n" +
			"entry points that succeeded less often in the gate errors. Later rollouts to the same release ignore these.\n" +
			"Once none is left, an automatic rollout starts again. Panics, hung turns and latency cannot be accepted.",
		Example: "  segue rollout accept\n  segue rollout accept 42 --only account.balance:reply.Cents\n" +
			"  segue rollout accept 42 --only \"POST /login\"",
		Args: cobra.MaximumNArgs(1),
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
	cmd.Flags().StringArrayVar(&req.Only, "only", nil, "accept only this entry point, HANDLER or HANDLER:FIELD; may be repeated")

	return cmd
}

func (a *app) printAccepted(ro *admin.Rollout) error {
	err := a.Print(ro, func() string {
		if list := ro.Ledger.Regressions; len(list) > 0 {
			return fmt.Sprintf("accepted changes of release %s\n\n%s", render.Cell(ro.To), regressionTable(list).Text(a.Printer))
		}

		text := fmt.Sprintf("accepted differences of release %s\n", render.Cell(ro.To))
		if r := ro.Ledger.Answers; r != nil {
			text += a.AnswersText(&admin.Answers{Differences: r.Differences, OmittedUnexpected: r.OmittedUnexpected})
		}

		return text
	})

	switch {
	case err != nil:
	case phrase.Acceptable(ro):
		a.Nextf("segue rollout accept %d", ro.Revision)
	case ro.Automatic:
		a.Nextf("segue rollout status")
	default:
		words := []string{"segue rollout start --to", render.Argument(ro.To)}
		for _, gate := range ro.Gates {
			words = append(words, "--gate", render.Argument(gate))
		}

		a.Nextf("%s", strings.Join(words, " "))
	}

	return err
}

func regressionTable(list []admin.Regression) *render.Table {
	t := &render.Table{Columns: []render.Column{{Name: "ENTRY POINT"}, {Name: "ACCEPTED"}}}

	for _, r := range list {
		switch {
		case !r.Accepted:
			t.Add(r.Name, "no")
		case r.Failures:
			t.Add(r.Name, "failures, rejections and unusual responses")
		default:
			t.Add(r.Name, "rejections and unusual responses")
		}
	}

	return t
}
