package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

func newBackups(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "backups",
		Short: "List and inspect the backups that the cluster takes by itself",
		Long: "List the backups that the cluster has taken before rollouts and restores, and at --backup-every.\n" +
			"\"segue restore\" restores from them.",
		Example: "  segue backups\n  segue backups diff --before-rollout 7\n  segue backups show --before-rollout 7 account/ada",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withClient(cmd.Context(), func(ctx context.Context, c *admin.Client) error {
				all, err := c.Backups(ctx)
				if err != nil {
					return err
				}

				defer a.adviseOnBackups(&all)

				return a.Print(all, func() string { return a.backupTable(all.Backups) })
			})
		},
	}
	cmd.AddCommand(newBackupsDiff(a), newBackupsShow(a), newBackupsSkip(a))

	return cmd
}

func newBackupsSkip(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "skip",
		Short: "Let the next rollout or restore go ahead without its backup",
		Long: "Let the next rollout or restore go ahead without its backup, if it starts within 10 minutes. A rollout that is waiting\n" +
			"starts at once, with its gates. No backup of its own can then undo what it writes.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withClient(cmd.Context(), func(ctx context.Context, c *admin.Client) error {
				skipped, err := retry(ctx, a, c.SkipBackup)
				if err != nil {
					return err
				}

				return a.Print(skipped, func() string { return "the next rollout or restore within 10 minutes gets no backup\n" })
			})
		},
	}
}

func (a *app) backupTable(backups []admin.KeptBackup) string {
	if len(backups) == 0 {
		return "no backups\n"
	}

	t := &render.Table{Columns: []render.Column{
		{Name: "BACKUP"},
		{Name: "TAKEN"},
		{Name: "AGE"},
		{Name: "RELEASE"},
		{Name: "PROCESSES", Right: true},
		{Name: "SIZE", Right: true},
		{Name: "COPIES", Right: true},
		{Name: "LACKS"},
		{Name: "NODES", Wide: true},
	}}

	for _, b := range backups {
		t.Add(b.ID, occasionOf(&b), a.Since(b.Started), strings.Join(b.Releases, ","), phrase.Count(b.Processes), render.Bytes(b.Bytes),
			phrase.Count(uint64(len(b.Nodes))), gapsOf(&b), strings.Join(b.Nodes, ","))
	}

	return t.Text(a.Printer)
}

func occasionOf(b *admin.KeptBackup) string {
	switch b.Reason {
	case admin.BeforeRollout:
		return fmt.Sprintf("before rollout %d to %s", b.Rollout, b.To)
	case admin.BeforeRestore:
		return "before a restore"
	case admin.Scheduled:
		return "on schedule"
	}

	return string(b.Reason)
}

// gapsOf says which processes a backup lacks.
func gapsOf(b *admin.KeptBackup) string {
	var gaps []string

	if b.Partial {
		gaps = append(gaps, "all that the restore left alone")
	}

	if b.Incomplete {
		gaps = append(gaps, "lost processes")
	}

	if b.Unread > 0 {
		gaps = append(gaps, phrase.Count(b.Unread)+" unreadable")
	}

	return strings.Join(gaps, ", ")
}

func (a *app) adviseOnBackups(all *admin.KeptBackups) {
	if len(all.Unreachable) > 0 {
		a.Notef("no answer from %s, which may have more", strings.Join(all.Unreachable, ", "))
	}

	if all.Status == nil {
		a.Notef("the cluster takes no backups by itself; its nodes need a data directory, and neither --volatile nor --backup-keep off")
	} else if all.Status.Failure != "" {
		a.Notef("the latest backup failed: %s", all.Status.Failure)
	}
}

// backupRefFlags adds the flags that name a kept backup.
func backupRefFlags(cmd *cobra.Command, ref *admin.BackupRef) {
	cmd.Flags().StringVar(&ref.Backup, "backup", "", "use the cluster's backup with this `ID`")
	cmd.Flags().Uint64Var((*uint64)(&ref.BeforeRollout), "before-rollout", 0,
		"use the cluster's backup from before the rollout with this `number`")
	cmd.MarkFlagsMutuallyExclusive("backup", "before-rollout")
}

// selectionFlags adds the flags that select processes.
func selectionFlags(cmd *cobra.Command, keys, prefixes, kinds, changed *[]string) {
	f := cmd.Flags()
	f.StringArrayVar(keys, "key", nil, "select the process `KIND/KEY` (repeatable)")
	f.StringArrayVar(prefixes, "prefix", nil, "select the processes that start with `KIND/PREFIX` (repeatable)")
	f.StringArrayVar(kinds, "kind", nil, "select the processes of `KIND` (repeatable)")
	f.StringArrayVar(changed, "changed", nil,
		"select only the processes in which `KIND.FIELD` differs from the cluster's backup (repeatable)")
}

func parseKeys(keys []string) {
	for i, key := range keys {
		keys[i] = render.ParseAddress(key)
	}
}

func requireBackup(ref admin.BackupRef) error {
	if ref == (admin.BackupRef{}) {
		return usagef(`name a backup with --before-rollout or --backup; "segue backups" lists them`)
	}

	return nil
}

// textProgress returns functions that show and remove the progress that a node reports.
func (a *app) textProgress() (progress func(string), hide func()) {
	show, hide := a.progressLine()

	return func(text string) { show(func() string { return render.Cell(text) }) }, hide
}

func keptSheet(b *admin.KeptBackup) *render.Sheet {
	var s render.Sheet

	s.Line("Backup", "%s, %s", render.Cell(b.ID), render.Cell(occasionOf(b)))
	s.Line("Started", "%s", b.Started.Format(time.RFC3339))

	if gaps := gapsOf(b); gaps != "" {
		s.Line("Lacks", "%s", gaps)
	}

	return &s
}

func newBackupsShow(a *app) *cobra.Command {
	var r admin.SavedProcessRequest

	cmd := &cobra.Command{
		Use:     "show PROCESS",
		Short:   "Show a process as a backup has it",
		Long:    "Show a process, given as kind/key, converted to the release of the node. Masked fields appear as placeholders.",
		Example: "  segue backups show --before-rollout 7 account/ada",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			r.Process = render.ParseAddress(args[0])
			if _, err := segue.ParseAddress(r.Process); err != nil {
				return usagef("%v", err)
			}

			if err := requireBackup(r.BackupRef); err != nil {
				return err
			}

			return a.withClientFor(cmd.Context(), 0, func(ctx context.Context, c *admin.Client) error {
				p, err := c.SavedProcess(ctx, r)
				if err != nil {
					return err
				}

				state, err := render.EncodeJSON(p.State, "  ")
				if err != nil {
					return err
				}

				return a.Print(p, func() string { return savedText(&p, state) })
			})
		},
	}
	backupRefFlags(cmd, &r.BackupRef)

	return cmd
}

func savedText(p *admin.SavedProcess, state []byte) string {
	s := keptSheet(&p.Backup)
	s.Line("Process", "%s, %s", render.Address(p.Process), render.Cell(string(p.Condition)))

	for i, t := range p.Timers {
		due := p.Backup.Started.Add(time.Duration(t.DueMS) * time.Millisecond)
		s.Line(render.FirstLabel(i, "Timers"), "%q sends %s at %s", t.ID, render.Cell(t.Message), due.Format(time.RFC3339))
	}

	if p.State == nil {
		s.Line("State", "%s", render.Cell(p.Reason))

		return s.String()
	}

	return s.String() + "\n" + string(state)
}
