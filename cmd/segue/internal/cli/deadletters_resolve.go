package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

// A deadLetterCommand retries or discards dead letters.
type deadLetterCommand struct {
	*app

	action admin.DeadLetterAction
	past   string
	bulk   admin.BulkDeadLetterRequest
	prefix bool
}

func newDeadLetterAction(a *app, action admin.DeadLetterAction, past, short, detail string) *cobra.Command {
	d, name := &deadLetterCommand{app: a, action: action, past: past}, "  segue dead-letters "+string(action)

	cmd := &cobra.Command{
		Use:   string(action) + " SENDER ID... | [SENDER | KIND | KIND/PREFIX --prefix] --all",
		Short: short,
		Long: short + ".\n\n" + detail + "\n\n" +
			"With several senders, a filter or --rate, the work is paced and waits for room in each outbox. If it is\n" +
			"interrupted, repeat it for the rest.",
		Example: name + " wallet/alice --all\n" + name + " wallet --all --handler remind --error 'connection refused' --dry-run",
		RunE:    d.run,
	}
	cmd.Flags().BoolVar(&d.bulk.All, "all", false, "every selected dead letter")
	cmd.Flags().BoolVar(&d.prefix, "prefix", false, "of every sender whose key begins with PREFIX")
	cmd.Flags().BoolVar(&d.bulk.DryRun, "dry-run", false, "only count them")
	cmd.Flags().IntVar(&d.bulk.Rate, "rate", admin.DefaultDeadLetterRate, "dead letters per second")
	addDeadLetterFilter(cmd, &d.bulk.DeadLetterFilter)

	return cmd
}

func (d *deadLetterCommand) run(cmd *cobra.Command, args []string) error {
	bulk := slices.ContainsFunc([]string{"prefix", "dry-run", "rate", "kind", "handler", "error"}, cmd.Flags().Changed)

	switch {
	case d.bulk.All == (len(args) > 1), bulk && !d.bulk.All:
		return usagef("name the sender, followed by either IDs or --all; other selections and options need --all")
	case len(args) > 1, !bulk && len(args) == 1 && strings.Contains(args[0], "/"):
		return d.resolveOne(cmd.Context(), admin.DeadLetterRequest{Process: args[0], IDs: args[1:], All: d.bulk.All})
	case d.bulk.Rate <= 0:
		return usagef("--rate must be positive")
	}

	// Reject an empty filter, as from an unset variable in a script, because it would match every dead letter.
	for _, name := range []string{"kind", "handler", "error"} {
		if f := cmd.Flags().Lookup(name); f.Changed && f.Value.String() == "" {
			return usagef("--%s is empty", name)
		}
	}

	if err := d.selectSenders(args); err != nil {
		return err
	}

	if d.action == admin.DiscardDeadLetters && d.bulk.DeadLetterFilter == (admin.DeadLetterFilter{}) {
		return usagef("name a sender or a kind, or give --handler or --error")
	}

	return d.withClientFor(cmd.Context(), 0, d.resolveAll)
}

func (d *deadLetterCommand) selectSenders(args []string) error {
	switch kind, key, slash := strings.Cut(strings.Join(args, ""), "/"); {
	case len(args) == 0 && !d.prefix:
	case kind == "", d.bulk.Kind != "", key == "" && (slash || d.prefix):
		return usagef("give one of KIND/KEY, KIND/PREFIX with --prefix, KIND and --kind")
	case slash && !d.prefix:
		d.bulk.Process = args[0]
	default:
		d.bulk.Kind, d.bulk.Prefix = kind, key
	}

	return nil
}

func (d *deadLetterCommand) resolveOne(ctx context.Context, req admin.DeadLetterRequest) error {
	return d.withClient(ctx, func(ctx context.Context, c *admin.Client) error {
		done, err := c.ResolveDeadLetters(ctx, d.action, req)
		if err != nil {
			return err
		}

		return d.Print(done, func() string {
			return fmt.Sprintf("%s %s; %d left\n", d.past, phrase.Plural(done.Count, "dead letter", "dead letters"), done.Left)
		})
	})
}

// resolveAll retries or discards all selected dead letters. It prints the counts even if an error ends the work
// early.
func (d *deadLetterCommand) resolveAll(ctx context.Context, c *admin.Client) error {
	done, failed := c.ResolveDeadLettersInBulk(ctx, d.action, d.bulk, func(r admin.BulkDeadLetterResult) {
		d.Notef("so far: %s", d.summary(r))
	})
	if failed != nil && done == (admin.BulkDeadLetterResult{}) {
		return failed
	}

	return errors.Join(failed, d.Print(done, func() string { return d.summary(done) + "\n" }))
}

func (d *deadLetterCommand) summary(r admin.BulkDeadLetterResult) string {
	verb := d.past
	if d.bulk.DryRun {
		verb = "would " + string(d.action)
	}

	text := fmt.Sprintf("%s %s of %s",
		verb, phrase.Plural(r.Count, "dead letter", "dead letters"), phrase.Plural(r.Senders, "sender", "senders"))
	if r.Failed > 0 {
		text += "; failed for " + phrase.Plural(r.Failed, "sender", "senders")
	}

	return text
}
