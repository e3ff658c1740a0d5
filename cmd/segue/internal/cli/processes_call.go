package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
)

func newProcessesCall(a *app) *cobra.Command {
	var req admin.CallRequest

	cmd := &cobra.Command{
		Use:   "call PROCESS MESSAGE [JSON]",
		Short: "Send a message to a process and show the reply",
		Long: "Send a message to a process, as a gateway does. JSON is its content, or - for standard input. The\n" +
			"node at --addr must define the message. Masked fields of the reply appear as placeholders.",
		Example: "  segue processes call campaign/odd get\n" +
			"  segue processes call campaign/odd donate '{\"amount\": 5}' --request-id refund-17",
		Args: cobra.RangeArgs(2, 3),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			req.Process, req.Message = args[0], args[1]

			switch {
			case len(args) == 2:
			case args[2] == "-":
				req.Body, err = readJSON(cmd, "-")
			default:
				req.Body, err = checkJSON("the message", args[2])
			}

			if err != nil {
				return err
			}

			return a.withClient(cmd.Context(), func(ctx context.Context, c *admin.Client) error {
				res, err := c.CallProcess(ctx, req)
				if err != nil {
					return err
				}

				reply, err := render.EncodeJSON(res.Reply, "  ")
				if err != nil {
					return err
				}

				return a.Print(res, func() string { return string(reply) })
			})
		},
	}
	cmd.Flags().StringVar(&req.RequestID, "request-id", "", "idempotency key: a repeated call with this ID takes effect once")

	return cmd
}
