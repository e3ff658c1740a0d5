package cli

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/internal/schema/lock"
)

// maxLock is the size of the largest state.lock that is read, in bytes.
const maxLock = 16 << 20

func newState(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "state",
		Short: "Manage state.lock and compare the schemas of releases",
		Long: "Manage the schema history in state.lock. Only capture needs a cluster. See\n" +
			"docs/guides/evolve-state.md.",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return usagef("unknown command %q for %q", args[0], cmd.CommandPath())
			}

			return cmd.Help()
		},
	}
	cmd.AddCommand(newStateFreeze(a), newStatePlan(a), newStateDocs(a), newStateCapture(a))

	return cmd
}

func newStateDocs(a *app) *cobra.Command {
	return &cobra.Command{
		Use:     "docs [LOCK]",
		Short:   "Print the schema history as Markdown",
		Long:    "Print the changes of each step in a state.lock, and the conversions that may drop information.",
		Example: "  segue state docs\n  git show v1.0.1:state.lock | segue state docs /dev/stdin",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			path := lock.Name
			if len(args) > 0 {
				path = args[0]
			}

			f, err := readLock(path)
			if err != nil {
				return err
			}

			if _, err := fmt.Fprint(a.Out, f.Page()); err != nil {
				return fmt.Errorf("print: %w", err)
			}

			return nil
		},
	}
}

// readLock reads and parses the state.lock file at path.
func readLock(path string) (*lock.File, error) {
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, &exitError{code: exitNotFound, err: fmt.Errorf("%s does not exist", path), next: "segue state freeze"}
	}

	if err != nil {
		return nil, fmt.Errorf("open: %w", err)
	}
	defer file.Close()

	text, err := io.ReadAll(io.LimitReader(file, maxLock+1))
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}

	if len(text) > maxLock {
		return nil, usagef("%s is larger than %d bytes, too large for a lock file", path, maxLock)
	}

	f, err := lock.Parse(string(text))
	if err != nil {
		return nil, usagef("%s: %v", path, err)
	}

	return f, nil
}
