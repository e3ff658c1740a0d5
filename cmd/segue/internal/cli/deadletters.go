package cli

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
	"github.com/segue-cluster/segue/internal/phrase"
)

func newDeadLetters(a *app) *cobra.Command {
	var sender string

	cmd := &cobra.Command{
		Use:     "dead-letters",
		Short:   "List, retry or discard undeliverable messages between processes",
		GroupID: groupInspect,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withClient(cmd.Context(), func(ctx context.Context, c *admin.Client) error {
				list, err := c.DeadLetters(ctx, sender)
				if err != nil {
					return err
				}

				return a.printDeadLetters(list)
			})
		},
	}
	cmd.Flags().StringVar(&sender, "sender", "", "list only those of this process, as KIND/KEY")
	cmd.AddCommand(
		newDeadLetterAction(a, admin.RetryDeadLetters, "requeued", "Deliver dead letters again",
			"They join the end of the sender's outbox, as many as fit. Fix the cause first: a message whose handler\n"+
				"crashes its node can crash two more."),
		newDeadLetterAction(a, admin.DiscardDeadLetters, "discarded", "Delete dead letters", "This cannot be undone."),
	)

	return cmd
}

func (a *app) printDeadLetters(list admin.DeadLetters) error {
	err := a.Print(list, func() string {
		text := a.deadLetterTable(list.Letters) + a.waitingTable(list.Waiting)
		if list.More {
			text += "more are not shown; resolve these or use --sender\n"
		}

		return text
	})
	if err == nil && len(list.Errors) > 0 {
		err = fmt.Errorf("the list may be incomplete: %s", render.Printable(strings.Join(list.Errors, "; ")))
	}

	return err
}

func (a *app) deadLetterTable(letters []admin.DeadLetter) string {
	if len(letters) == 0 {
		return "no dead letters found\n"
	}

	t := &render.Table{Columns: []render.Column{{Name: "SENDER"}, {Name: "ID"}, {Name: "RECEIVER"}, {Name: "MESSAGE"}, {Name: "FAILED"}, {Name: "REASON"}}}
	for _, d := range letters {
		t.Add(d.Process, d.ID, d.To, d.Message, d.At.Format(time.RFC3339), d.Reason)
	}

	return t.Text(a.Printer)
}

func (a *app) waitingTable(waiting []admin.WaitingMessages) string {
	if len(waiting) == 0 {
		return ""
	}

	t := &render.Table{Columns: []render.Column{{Name: "SENDER"}, {Name: "RECEIVER"}, {Name: "WAITING"}, {Name: "FIRST"}, {Name: "SINCE"}, {Name: "REASON"}}}
	for _, w := range waiting {
		t.Add(w.Process, w.To, strconv.Itoa(w.Count), w.Message, w.Since.Format(time.RFC3339), w.Reason)
	}

	return "\nStill being retried:\n" + t.Text(a.Printer)
}

func newDeadLetterAction(a *app, action admin.DeadLetterAction, past, short, detail string) *cobra.Command {
	var req admin.DeadLetterRequest

	cmd := &cobra.Command{
		Use:     string(action) + " SENDER (ID... | --all)",
		Short:   short,
		Long:    short + ".\n\n" + detail,
		Example: "  segue dead-letters " + string(action) + " wallet/alice --all",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 || req.All == (len(args) > 1) {
				return usagef("name the sender, followed by either IDs or --all")
			}

			req.Process, req.IDs = args[0], args[1:]

			return a.withClient(cmd.Context(), func(ctx context.Context, c *admin.Client) error {
				done, err := c.ResolveDeadLetters(ctx, action, req)
				if err != nil {
					return err
				}

				return a.Print(done, func() string {
					return fmt.Sprintf("%s %s; %d left\n", past, phrase.Plural(done.Count, "dead letter", "dead letters"), done.Left)
				})
			})
		},
	}
	cmd.Flags().BoolVar(&req.All, "all", false, "every dead letter of the sender")

	return cmd
}
