package cli

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/admin"
)

func newProcessesPatch(a *app) *cobra.Command {
	var req admin.PatchRequest

	cmd := &cobra.Command{
		Use:   "patch PROCESS (JSON | FILE)",
		Short: "Change chosen fields of a process",
		Long: "Merge a JSON object into the state of a process in one turn, so that concurrent writes to other\n" +
			"fields are kept. FILE may be - for standard input. Names are those that \"get\" shows.\n\n" +
			"Objects are merged, lists are replaced, and null clears a field or removes a map entry. The result\n" +
			"must match the schema and pass the invariant. The changes shown are computed just before that turn.",
		Example: "  segue processes patch campaign/odd '{\"goal\": 5000}' --dry-run\n  segue processes patch campaign/odd fix.json",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			req.Process = args[0]

			if strings.HasPrefix(strings.TrimSpace(args[1]), "{") {
				req.Patch, err = checkJSON("the patch", args[1])
			} else {
				req.Patch, err = readJSON(cmd, args[1])
			}

			if err != nil {
				return err
			}

			return a.withClient(cmd.Context(), func(ctx context.Context, c *admin.Client) error {
				res, err := c.PatchProcess(ctx, req)
				if err != nil {
					return err
				}

				return a.Print(res, func() string { return putText(&res, "patched", "would patch") })
			})
		},
	}
	cmd.Flags().BoolVar(&req.DryRun, "dry-run", false, "check the result and show the changes, without applying them")
	cmd.Flags().StringVar(&req.ETag, "etag", "", "refuse unless the state still has this etag")

	return cmd
}
