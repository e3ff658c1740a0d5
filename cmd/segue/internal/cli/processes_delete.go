package cli

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

func newProcessesDelete(a *app) *cobra.Command {
	var prefix, all, dryRun bool

	cmd := &cobra.Command{
		Use:   "delete KIND/KEY | KIND/PREFIX --prefix | KIND --all",
		Short: "Delete processes by key, prefix or kind",
		Long: "Delete the state and timers of processes, and list them. This cannot be undone. Messages that they\n" +
			"have sent are still delivered, and the next message to such a key creates the process again.",
		Example: "  segue processes delete campaign/odd\n  segue processes delete campaign/test- --prefix --dry-run\n" +
			"  segue processes delete session --all",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			req := admin.DeleteRequest{DryRun: dryRun}

			switch kind, key, slash := strings.Cut(args[0], "/"); {
			case all && !prefix && !slash:
				req.Kind, req.All = kind, true
			case all || key == "":
				return usagef("give KIND/KEY, KIND/PREFIX with --prefix, or KIND with --all")
			case prefix:
				req.Kind, req.Prefix = kind, key
			default:
				req.Process = args[0]
			}

			return a.withClientFor(cmd.Context(), 0, func(ctx context.Context, c *admin.Client) error {
				return a.deleteProcesses(ctx, c, req)
			})
		},
	}
	cmd.Flags().BoolVar(&prefix, "prefix", false, "every process whose key begins with PREFIX")
	cmd.Flags().BoolVar(&all, "all", false, "every process of the kind")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "list the processes without deleting them")

	return cmd
}

// deleteProcesses deletes the selected processes and prints their addresses. If an error ends the work early, it
// still prints those that were deleted.
func (a *app) deleteProcesses(ctx context.Context, c *admin.Client, req admin.DeleteRequest) error {
	list, failed := c.DeleteProcesses(ctx, req)
	if failed != nil && len(list) == 0 {
		return failed
	}

	slices.Sort(list)

	err := a.Print(list, func() string { return addressLines(list) })

	verb := "deleted"
	if req.DryRun {
		verb = "would delete"
	}

	a.Notef("%s %s", verb, phrase.Plural(len(list), "process", "processes"))

	return errors.Join(failed, err)
}

func addressLines(list []string) string {
	var lines strings.Builder
	for _, process := range list {
		lines.WriteString(render.Address(process) + "\n")
	}

	return lines.String()
}
