package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

func newVersionsStored(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "stored",
		Short: "Count stored processes by schema version",
		Long: "Count stored processes by schema version, and list the conversion steps that neither they nor a running\n" +
			"release need. A large store is counted in the background: repeat the command until no shard is missing.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withClient(cmd.Context(), func(ctx context.Context, c *admin.Client) error {
				s, err := c.StoredVersions(ctx)
				if err != nil {
					return err
				}

				return a.Print(s, func() string { return a.storedText(s) })
			})
		},
	}
}

// storedSection returns the last section of "segue versions": the counts of stored processes by schema version. An
// error becomes a note in the text, so that the other sections are still shown.
func (a *app) storedSection(ctx context.Context, c *admin.Client) string {
	s, err := c.StoredVersions(ctx)
	if err != nil {
		return "\nstored versions are unavailable: " + render.Cell(err.Error()) + "\n"
	}

	return "\n" + a.storedText(s)
}

func (a *app) storedText(s admin.StoredVersions) string {
	t := &render.Table{Columns: []render.Column{{Name: "KIND"}, {Name: "STORED PROCESSES"}, {Name: "REMOVABLE STEPS"}}}
	outdated := false

	for _, k := range s.Kinds {
		var counts []string

		for _, v := range k.Versions {
			counts = append(counts, fmt.Sprintf("%s in version %d", phrase.Count(v.Processes), v.Version))
			outdated = outdated || v.Version != k.Head
		}

		t.Add(k.Kind, strings.Join(counts, "; "), removableSteps(k))
	}

	var text strings.Builder

	text.WriteString(t.Text(a.Printer))

	if s.Uncounted > 0 {
		fmt.Fprintf(&text, "%s not counted yet; repeat the command\n", phrase.Plural(s.Uncounted, "shard is", "shards are"))
	}

	if age := time.Duration(s.AgeMS) * time.Millisecond; age > time.Minute {
		fmt.Fprintf(&text, "counts are up to %s old\n", phrase.Duration(age))
	}

	for _, problem := range s.Problems {
		fmt.Fprintln(&text, render.Cell(problem))
	}

	if outdated {
		text.WriteString("\"segue versions rewrite\" stores all processes in the current versions\n")
	}

	return text.String()
}

func removableSteps(k admin.StoredKind) string {
	switch {
	case k.Needed == 0:
		return "unknown"
	case k.Needed <= k.Oldest:
		return "none"
	}

	return fmt.Sprintf("%d -> %d", k.Oldest, k.Needed)
}

func newVersionsRewrite(a *app) *cobra.Command {
	var req admin.RewriteRequest

	cmd := &cobra.Command{
		Use:   "rewrite [KIND]",
		Short: "Rewrite stored processes in the current schema versions",
		Long: "Store the processes that have older schema versions again, so that a later release can remove the steps\n" +
			"from those versions. No handler runs, and calls are served meanwhile. States that were kept for an undo\n" +
			"across a Restart step are deleted; those of a newer version only if KIND is given.\n\n" +
			"The command is refused during a rollout, and while nodes differ in the kind's version. After an\n" +
			"interruption, run it again: it skips what is already rewritten. Exits with 3 if parked processes remain.",
		Example: "  segue versions rewrite\n  segue versions rewrite campaign --rate 200",
		Args:    cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if req.Rate <= 0 {
				return usagef("--rate %d must be positive", req.Rate)
			}

			if len(args) == 1 {
				req.Kind = args[0]
			}

			return a.withClientFor(cmd.Context(), 0, func(ctx context.Context, c *admin.Client) error { return a.rewrite(ctx, c, req) })
		},
	}
	cmd.Flags().IntVar(&req.Rate, "rate", admin.DefaultRewriteRate, "maximum number of processes per second")

	return cmd
}

func (a *app) rewrite(ctx context.Context, c *admin.Client, req admin.RewriteRequest) error {
	const noteEvery = 5 * time.Second

	summary := func(r admin.Rewrite) string {
		return fmt.Sprintf("rewrote %s; %d of %d shards are done",
			phrase.Plural(r.Rewritten, "process", "processes"), r.ShardsDone, r.Shards)
	}
	noted := time.Now()

	r, err := c.Rewrite(ctx, req, func(r admin.Rewrite) {
		if time.Since(noted) >= noteEvery {
			noted = time.Now()

			a.Notef("%s", summary(r))
		}
	})
	if err != nil {
		if r.Shards > 0 {
			a.Notef("%s; run the command again to continue", summary(r))
		}

		return err
	}

	if err := a.Print(r, func() string { return summary(r) + "\n" }); err != nil || r.Unreadable == 0 {
		return err
	}

	return &exitError{code: exitRefused, err: fmt.Errorf("%s parked and not rewritten, such as %s; repair or delete them",
		phrase.Plural(r.Unreadable, "process is", "processes are"), render.Address(r.Example))}
}
