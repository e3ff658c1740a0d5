package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
	"github.com/segue-cluster/segue/stream"
)

func newProcessesFollow(a *app) *cobra.Command {
	f := &streamPrinter{a: a}

	cmd := &cobra.Command{
		Use:   "follow PROCESS STREAM",
		Short: "Print the events of a process as they happen",
		Long: "Print a stream's retained events and then new ones, each with its cursor. \"gap\" stands for events that are no\n" +
			"longer retained, and \"reset\" for a replaced history. Masked fields appear as placeholders.",
		Example: "  segue processes follow lot/1 bids\n  segue processes follow lot/1 bids --count 10 -o jsonl | jq .event",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			process, err := segue.ParseAddress(args[0])
			if err != nil {
				return usagef("%v", err)
			}

			if !a.Format.HumanReadable() && a.Format != render.FormatJSONL {
				return usagef("this command streams lines: use --output table or jsonl")
			}

			f.process, f.name = process, args[1]

			return a.resuming(cmd.Context(), f.follow)
		},
	}
	cmd.Flags().StringVar((*string)(&f.after), "after", "", "start after this `cursor`")
	cmd.Flags().UintVar(&f.count, "count", 0, "exit after this many lines; 0 for no limit")

	return cmd
}

// A streamPrinter prints the events of one stream. It keeps the last cursor, so that it can resume after a
// reconnect.
type streamPrinter struct {
	a              *app
	process        segue.Address
	name           string
	after          stream.Cursor
	count, printed uint
}

func (f *streamPrinter) follow(ctx context.Context, c *admin.Client, answered func()) (last error) {
	for item, err := range c.Follow(ctx, f.process, f.name, f.after) {
		last = err

		if err != nil {
			// Keep following after an API error only if an item has arrived. Before that, the error may mean that
			// the process or stream name is mistyped.
			if f.printed == 0 || !errors.As(err, new(*admin.ProblemError)) {
				return err
			}

			f.a.Notef("%v", err)

			continue
		}

		answered()

		f.after = item.Cursor
		f.printed++

		err = f.a.Print(item, func() string { return itemLine(item) })
		if err != nil || f.printed == f.count {
			return err
		}
	}

	return last
}

func itemLine(item stream.Item[json.RawMessage]) string {
	text := string(item.Event)
	if item.Type == stream.Gap {
		text = fmt.Sprint(item.Missed, " missed")
	}

	return fmt.Sprintf("%s  %-5s  %s\n", render.Cell(string(item.Cursor)), item.Type, render.Cell(text))
}
