package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

func newProcessesGet(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "get PROCESS",
		Short: "Show the state, timers and outbox of a process",
		Long: "Show a process, given as kind/key, between two of its turns. It is neither created nor activated.\n" +
			"Masked fields appear as placeholders. The output of -o json can be edited and passed to \"put\".",
		Example: "  segue processes get campaign/odd\n  segue processes get campaign/odd -o json > odd.json",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			addr, err := segue.ParseAddress(args[0])
			if err != nil {
				return usagef("%v", err)
			}

			return a.withClient(cmd.Context(), func(ctx context.Context, c *admin.Client) error {
				d, err := c.GetProcess(ctx, addr)
				if err != nil {
					return err
				}

				state, err := render.EncodeJSON(d.State, "  ")
				if err != nil {
					return err
				}

				return a.Print(d, func() string {
					if d.State == nil {
						return processSheet(&d)
					}

					return processSheet(&d) + "\n" + string(state)
				})
			})
		},
	}
}

func processSheet(d *admin.ProcessDetail) string {
	var s render.Sheet

	s.Line("process", "%s", render.Address(d.Process))
	s.Line("condition", "%s", d.Condition)

	if d.Reason != "" {
		s.Line("", "%s", render.Cell(d.Reason))
	}

	if q := d.Quarantine; q != nil {
		s.Line("", "quarantined: %s", render.Cell(q.Reason))
	}

	s.Line("owner", "%s, shard %d", render.Cell(d.Owner), d.Shard)
	s.Line("mirror", "%s", render.Cell(d.Mirror))
	s.Line("version", "%d, etag %s", d.Version, render.Cell(d.ETag))

	if d.SchemaVersion != 0 {
		s.Line("state", "schema version %d, %s", d.SchemaVersion, render.Bytes(uint64(d.Bytes)))
	}

	s.Line("queue", "%d", d.Queue)
	s.Line("timers", "%d", d.TimerCount)

	for _, t := range d.Timers {
		s.Line("", "%q sends %s %s", t.ID, render.Cell(t.Message), phrase.Timer(t))
	}

	s.Line("outbox", "%d, and %s", d.OutboxCount, phrase.Plural(d.DeadLetters, "dead letter", "dead letters"))

	for _, m := range d.Outbox {
		s.Line("", "%s to %s, %s", render.Cell(m.Message), render.Address(m.To), render.Bytes(uint64(m.Bytes)))
	}

	return s.String()
}
