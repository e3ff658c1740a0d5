package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

// maxCookieSteps bounds a rotation. It exceeds the usual three steps, because a node that joins meanwhile may need
// a step repeated.
const maxCookieSteps = 12

func newCookieStatus(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the key ID of the cookie that each node uses",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withClient(cmd.Context(), func(ctx context.Context, c *admin.Client) error {
				cookies, err := c.Cookies(ctx)
				if err != nil {
					return err
				}

				if err := a.Print(cookies, func() string { return cookieTable(cookies).Text(a.Printer) }); err != nil {
					return err
				}

				for _, n := range cookies.Nodes {
					if n.Problem != "" && a.Format.HumanReadable() {
						a.Notef("! %s: %s", render.Printable(n.Node), render.Printable(n.Problem))
					}
				}

				return nil
			})
		},
	}
}

func cookieTable(c admin.Cookies) *render.Table {
	t := &render.Table{Columns: []render.Column{
		{Name: "NODE"}, {Name: "USES"}, {Name: "ACCEPTS"}, {Name: "FILE"}, {Name: "NEXT"}, {Name: "ID", Wide: true},
	}}
	for _, n := range c.Nodes {
		t.Add(n.Node, n.Uses, strings.Join(n.Accepts, " "), n.File, n.Next, n.ID.String())
	}

	return t
}

func newCookieRotate(a *app) *cobra.Command {
	var r admin.RotateRequest

	cmd := &cobra.Command{
		Use:   "rotate",
		Short: "Rotate the cookie of a running cluster",
		Long: "Rotate the cookie without downtime. First copy the new cookie to every node, with mode 0600, under\n" +
			"the name of its cookie file plus \".next\".\n\n" +
			"All nodes then accept the new cookie (install), switch to it (use) and reject the old one (remove).\n" +
			"Nodes rename their own files, or report before the last step that they cannot. If a step fails, fix\n" +
			"the cause and run the command again.",
		Example: "  segue cookie gen cookie.next   # copy it to all nodes\n  segue cookie rotate",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withClient(cmd.Context(), func(ctx context.Context, c *admin.Client) error { return a.rotateCookie(ctx, c, r) })
		},
	}
	cmd.Flags().StringSliceVar(&r.Without, "without", nil, "nodes to exclude and lock out, by name or ID")

	return cmd
}

func (a *app) rotateCookie(ctx context.Context, c *admin.Client, r admin.RotateRequest) error {
	for made := range maxCookieSteps {
		cookies, err := retry(ctx, a, func(ctx context.Context) (admin.Cookies, error) { return c.RotateCookie(ctx, r) })
		if err != nil {
			return err
		}

		if cookies.Step != "finished" {
			a.Notef("%-8s completed on %s", render.Cell(cookies.Step), phrase.Plural(uint64(len(cookies.Nodes)), "node", "nodes"))

			continue
		}

		if made == 0 {
			return &exitError{
				code: exitRefused, err: errors.New("no node has a new cookie"),
				next: "run segue cookie gen cookie.next, and copy the file next to every node's cookie; " +
					"a node cannot see it if its cookie comes from systemd's LoadCredential or a Kubernetes subPath mount",
			}
		}

		if err := a.Print(cookies, func() string { return cookieTable(cookies).Text(a.Printer) }); err != nil {
			return err
		}

		a.Nextf("start new nodes with the new cookie")

		return nil
	}

	return fmt.Errorf("the rotation did not finish after %d steps: check segue cookie status", maxCookieSteps)
}
