package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
)

func newStateCapture(a *app) *cobra.Command {
	var dir, name string

	cmd := &cobra.Command{
		Use:   "capture PROCESS",
		Short: "Save a live process's state as a redacted test fixture",
		Long: "Save a live process's state as a test fixture, with its strings, numbers and times replaced. Fields\n" +
			"that had to keep their values for the state to be valid are listed: review them before you commit\n" +
			"the file.",
		Example: "  segue state capture campaign/clean-water --name many-offers",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			process, err := segue.ParseAddress(args[0])
			if err != nil {
				return usagef("%v", err)
			}

			if name == "" || strings.ContainsAny(name, `/\`) || strings.HasPrefix(name, ".") {
				return usagef("--name %q is not a valid file name", name)
			}

			return a.withClient(cmd.Context(), func(ctx context.Context, c *admin.Client) error {
				got, err := c.Capture(ctx, process)
				if err != nil {
					return err
				}

				return a.writeCapture(got, dir, name)
			})
		},
	}
	a.pathVar(cmd.Flags(), &dir, "dir", "testdata", "directory of the fixtures")
	cmd.Flags().StringVar(&name, "name", "captured", "name of the fixture")

	return cmd
}

// writeCapture writes a fixture file. It never replaces an existing file.
func (a *app) writeCapture(c admin.Capture, dir, name string) error {
	if err := segue.ValidateKind(c.Kind); err != nil { // the kind becomes a directory name, so it must not escape dir
		return fmt.Errorf("the node responded with a different kind: %w", err)
	}

	path := filepath.Join(dir, c.Kind, fmt.Sprintf("v%d", c.Version), name+".msgpack")
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		return fmt.Errorf("fixture: %w", err)
	}

	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644) //nolint:gosec // world-readable, like any checked-in file
	if errors.Is(err, fs.ErrExist) {
		return &exitError{code: exitRefused, err: fmt.Errorf("%s already exists: choose another --name", path)}
	}

	if err != nil {
		return fmt.Errorf("fixture: %w", err)
	}

	_, err = f.Write(c.State)
	err = errors.Join(err, f.Close())
	if err != nil {
		return fmt.Errorf("fixture: %w", err)
	}

	if len(c.Kept) > 0 {
		a.Notef("not redacted: %s", render.Printable(strings.Join(c.Kept, ", ")))
	}

	defer a.Nextf("segue state freeze")

	return a.Print(map[string]any{"file": path, "kept": c.Kept}, func() string { return "wrote " + path + "\n" })
}
