package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/doctor"
)

func newDoctor(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "doctor",
		Short: "Diagnose problems and risks, and suggest fixes",
		Long: "List problems and risks, most severe first, each with a fix. Segue versions, clocks and disks are\n" +
			"checked on the nodes whose ops address is reachable. Exits with 8 if there are findings.",
		GroupID: groupInspect,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withClient(cmd.Context(), func(ctx context.Context, c *admin.Client) error {
				s, err := doctor.Collect(ctx, c, a.Now)
				if err != nil {
					return err
				}

				defer s.PrintGaps(a.Printer) // lists the skipped checks last, so that the output begins with the worst finding

				list := doctor.Diagnose(s)

				if err := a.Print(list, func() string { return doctor.Text(list) }); err != nil || len(list) == 0 {
					return err
				}

				return &exitError{code: exitFindings}
			})
		},
	}
}
