package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
	"github.com/segue-cluster/segue/internal/text/phrase"
	"github.com/segue-cluster/segue/internal/wire"
)

// shownValue is the length at which a table cuts a value, in bytes, unless the output is wide.
const shownValue = 40

func newBackupsDiff(a *app) *cobra.Command {
	var r admin.DiffRequest

	cmd := &cobra.Command{
		Use:   "diff",
		Short: "Show which processes and fields differ from a backup",
		Long: "Compare the running processes with a backup, both converted to the release of the node. Masked fields are\n" +
			"compared, and appear as placeholders. \"segue restore\" takes the same flags.",
		Example: "  segue backups diff --before-rollout 7\n  segue backups diff --before-rollout 7 --changed account.Limit -o wide",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := requireBackup(r.BackupRef); err != nil {
				return err
			}

			parseKeys(r.Keys)

			return a.withClientFor(cmd.Context(), 0, func(ctx context.Context, c *admin.Client) error {
				progress, hide := a.textProgress()
				d, err := c.DiffBackup(ctx, r, progress)

				hide()

				if err != nil {
					return err
				}

				defer a.adviseOnDiff(&d)

				return a.Print(d, func() string { return a.diffText(&d) })
			})
		},
	}
	backupRefFlags(cmd, &r.BackupRef)
	selectionFlags(cmd, &r.Keys, &r.Prefixes, &r.Kinds, &r.Changed)

	return cmd
}

func (a *app) diffText(d *admin.Diff) string {
	s := keptSheet(&d.Backup)
	s.Line("Processes", "%s changed, %s created, %s ended, %s unchanged",
		phrase.Count(d.Changed), phrase.Count(d.Created), phrase.Count(d.Ended), phrase.Count(d.Unchanged))

	if d.Unknown > 0 {
		s.Line("", "%s could not be compared", phrase.Count(d.Unknown))
	}

	parts := []string{s.String()}

	if len(d.Fields) > 0 {
		t := &render.Table{Columns: []render.Column{
			{Name: "FIELD"}, {Name: "PROCESSES", Right: true}, {Name: "EXAMPLE"}, {Name: "BEFORE"}, {Name: "NOW"},
		}}

		for _, f := range d.Fields {
			t.Add(f.Field, phrase.Count(f.Processes), render.Address(f.Example), a.value(f.Before), a.value(f.After))
		}

		parts = append(parts, t.Text(a.Printer))
	}

	if len(d.Processes) > 0 {
		parts = append(parts, a.processDiffs(d))
	}

	return strings.Join(parts, "\n")
}

func (a *app) value(text string) string {
	if a.Format == render.FormatWide {
		return text
	}

	return wire.Clip(text, shownValue)
}

func (a *app) processDiffs(d *admin.Diff) string {
	t := &render.Table{Columns: []render.Column{{Name: "PROCESS"}, {Name: "CHANGE"}, {Name: "BEFORE"}, {Name: "NOW"}}}

	listed, hint := d.Processes, ""
	if a.Format != render.FormatWide && len(listed) > shownRestored {
		listed, hint = listed[:shownRestored], " (-o wide)"
	}

	for _, p := range listed {
		name := render.Address(p.Process)

		for _, c := range p.Changes {
			t.Add(name, c.Path, a.value(c.Before), a.value(c.After))
		}

		if len(p.Changes) == 0 {
			t.Add(name, string(p.Change), "", p.Reason)
		} else if more := p.ChangeCount - len(p.Changes); more > 0 {
			t.Add(name, fmt.Sprintf("and %d more", more), "", "")
		}
	}

	text := t.Text(a.Printer)
	if more := d.Changed + d.Created + d.Ended + d.Unknown - uint64(len(listed)); more > 0 {
		text += fmt.Sprintf("and %s more%s\n", phrase.Count(more), hint)
	}

	return text
}

func (a *app) adviseOnDiff(d *admin.Diff) {
	backup := "--backup " + render.Argument(d.Backup.ID)

	if d.Changed > 0 {
		a.Nextf("segue restore %s --changed FIELD --dry-run, or with --key, --kind or --all", backup)
	}

	if d.Ended > 0 {
		a.Nextf("segue restore %s --missing, to bring back the ended processes", backup)
	}
}
