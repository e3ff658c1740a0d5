package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
	"github.com/segue-cluster/segue/internal/text/input"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

// maxInput is the size limit of a file with a state or a message, in bytes.
const maxInput = 64 << 20

func newProcessesPut(a *app) *cobra.Command {
	var req admin.PutRequest

	cmd := &cobra.Command{
		Use:   "put PROCESS FILE",
		Short: "Replace the state of a process",
		Long: "Replace the state of a process, and show what changed. FILE, or - for standard input, is the edited\n" +
			"output of \"get -o json\". Only its members state, etag and schema_version are used. A file with only a\n" +
			"state creates the process.\n\n" +
			"The new state must match the schema and pass the invariant. It is refused if the process has changed\n" +
			"since it was read. Masked fields keep their values if their placeholders remain. Timers and\n" +
			"undelivered messages are kept.",
		Example: "  segue processes get campaign/odd -o json > odd.json\n  segue processes put campaign/odd odd.json --dry-run\n" +
			"  segue processes put campaign/odd odd.json",
		Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			edited, err := readEdited(cmd, args[1])
			if err != nil {
				return err
			}

			req.Process = args[0]
			req.State = edited.State
			req.ETag = edited.ETag
			req.SchemaVersion = edited.SchemaVersion

			return a.withClient(cmd.Context(), func(ctx context.Context, c *admin.Client) error {
				res, err := c.PutProcess(ctx, req)
				if err != nil {
					return err
				}

				return a.Print(res, func() string { return putText(&res, "replaced the state of", "would replace the state of") })
			})
		},
	}
	cmd.Flags().BoolVar(&req.DryRun, "dry-run", false, "check the state and show the changes, without applying them")
	cmd.Flags().BoolVar(&req.Force, "force", false, "overwrite any changes since the process was read")

	return cmd
}

// readEdited reads the output of "processes get".
func readEdited(cmd *cobra.Command, path string) (d admin.ProcessDetail, err error) {
	b, err := readJSON(cmd, path)
	if err != nil {
		return d, err
	}

	if json.Unmarshal(b, &d) != nil || d.State == nil {
		return d, usagef(`%s: want the output of "segue processes get -o json", or {"state": ...}`, path)
	}

	return d, nil
}

// readJSON reads one JSON value from a file, or from standard input for "-".
func readJSON(cmd *cobra.Command, path string) (json.RawMessage, error) {
	in := cmd.InOrStdin()

	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return nil, usagef("%v", err)
		}
		defer f.Close()

		in = f
	}

	b, err := io.ReadAll(io.LimitReader(in, maxInput+1))

	switch {
	case err != nil:
		return nil, usagef("failed to read %s: %v", path, err)
	case len(b) > maxInput:
		return nil, usagef("%s is larger than %s", path, render.Bytes(maxInput))
	}

	return checkJSON(path, input.Text(b))
}

func checkJSON(name, text string) (value json.RawMessage, err error) {
	if err := json.Unmarshal([]byte(text), &value); err != nil {
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			name += fmt.Sprint(", line ", 1+strings.Count(text[:syntax.Offset], "\n"))
		}

		return nil, usagef("%s: invalid JSON: %v", name, err)
	}

	return value, nil
}

func putText(res *admin.PutResult, done, would string) string {
	var b strings.Builder

	for _, c := range res.Changes {
		if c.Before != "" {
			fmt.Fprintf(&b, "- %s: %s\n", c.Path, c.Before)
		}

		if c.After != "" {
			fmt.Fprintf(&b, "+ %s: %s\n", c.Path, c.After)
		}
	}

	if more := res.ChangeCount - len(res.Changes); more > 0 {
		fmt.Fprintf(&b, "and %d more\n", more)
	}

	detail := phrase.Plural(res.ChangeCount, "change", "changes")

	switch res.Before {
	case admin.ConditionLive:
	case admin.ConditionEnded:
		done = "created"
		would = "would create"
		detail = "it had no state"
	case admin.ConditionPoisoned, admin.ConditionParked, admin.ConditionStaged:
		detail = "it was " + string(res.Before)
	}

	if res.DryRun {
		done = would
	}

	return b.String() + fmt.Sprintf("%s %s (%s)\n", done, render.Address(res.Process), detail)
}
