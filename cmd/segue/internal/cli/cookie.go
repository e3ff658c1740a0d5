package cli

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/internal/cluster/identity"
)

func newCookie(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "cookie",
		Short: "Generate, inspect and rotate the cluster's shared secret",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return usagef("unknown command %q for %q", args[0], cmd.CommandPath())
			}

			return cmd.Help()
		},
	}
	cmd.AddCommand(newCookieGen(a), newCookieStatus(a), newCookieRotate(a))

	return cmd
}

func newCookieGen(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "gen [FILE]",
		Short: "Generate a cookie",
		Long: "Print a new cookie, or write it to FILE with mode 0600. An existing file is never overwritten. All\n" +
			"nodes of a cluster need the same cookie.",
		Example: "  segue cookie gen cookie\n  segue cookie gen | kubectl create secret generic segue --from-file=cookie=/dev/stdin",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				if _, err := fmt.Fprintln(a.Out, identity.GenerateCookie()); err != nil {
					return fmt.Errorf("print: %w", err)
				}

				return nil
			}

			if _, err := identity.WriteCookieFile(args[0]); err != nil {
				if errors.Is(err, fs.ErrExist) {
					return &exitError{code: exitRefused, err: err}
				}

				return err
			}

			if _, err := fmt.Fprintf(a.Out, "wrote %s\n", args[0]); err != nil {
				return fmt.Errorf("print: %w", err)
			}

			a.Nextf("copy the file to every node, and start each with --cookie-file %s", args[0])

			return nil
		},
	}
}
