package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

// shownRestored is how many processes of a list are named, unless the output is wide.
const shownRestored = 20

func newRestore(a *app) *cobra.Command {
	var (
		o             admin.RestoreOptions
		s             admin.RestoreSelection
		lost, missing bool
	)

	cmd := &cobra.Command{
		Use:   "restore FILE",
		Short: "Load a backup into an empty cluster, or part of it into a running one",
		Long: "Without a selection, load a backup into an empty cluster of the same or a newer release, with any\n" +
			"number of shards. Keep clients away until it has finished.\n\n" +
			"--lost and --missing restore into a running cluster and never discard a write. --key, --prefix and\n" +
			"--kind narrow them down. On their own, these three replace the selected processes and discard their\n" +
			"writes since the backup: check with --dry-run first.\n\n" +
			"With a retained copy, --lost also replaces the processes that resumed from an older copy. It keeps\n" +
			"those that were written since, and lists them as conflicts.\n\n" +
			"If a restore is interrupted, run it again. Exits with 3 and changes nothing if the file is damaged, the\n" +
			"cluster is not empty, a selection matches nothing, or the release cannot read a process.",
		Example: "  segue restore monday.segue\n  segue restore --lost monday.segue\n" +
			"  segue restore --dry-run --key campaign/forest monday.segue",
		GroupID: groupChange,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case lost:
				s.Only = admin.RestoreLost
			case missing:
				s.Only = admin.RestoreMissing
			}

			for i, key := range s.Keys {
				s.Keys[i] = render.ParseAddress(key)
			}

			if s.Only != "" || len(s.Keys)+len(s.Prefixes)+len(s.Kinds) > 0 {
				o.Select = &s
			}

			return a.restore(cmd.Context(), args[0], o)
		},
	}
	f := cmd.Flags()
	f.BoolVar(&o.DryRun, "dry-run", false, "make all checks and change nothing")
	f.BoolVar(&o.ParkUnreadable, "park-unreadable", false, "park the processes that the release cannot read instead of refusing")
	f.BoolVar(&o.AcceptLosses, "accept-losses", false, "allow a backup that lacks lost processes in an empty cluster")
	f.StringVar((*string)(&o.Timers), "timers", "", "`when` timers fire: at their original times, or resume with the time they had left")
	f.BoolVar(&lost, "lost", false, "restore only processes whose loss has not been accepted")
	f.BoolVar(&missing, "missing", false, "restore only processes that do not exist, including those that have ended")
	f.StringArrayVar(&s.Keys, "key", nil, "select the process `KIND/KEY` (repeatable)")
	f.StringArrayVar(&s.Prefixes, "prefix", nil, "select the processes that start with `KIND/PREFIX` (repeatable)")
	f.StringArrayVar(&s.Kinds, "kind", nil, "select the processes of `KIND` (repeatable)")
	cmd.MarkFlagsMutuallyExclusive("lost", "missing")

	return cmd
}

func (a *app) restore(ctx context.Context, path string, o admin.RestoreOptions) error {
	f, size, err := openBackup(path)
	if err != nil {
		return err
	}
	defer f.Close()

	c, err := a.client()
	if err != nil {
		return err
	}
	defer c.Close()

	ctx, cancel := a.within(ctx, 0)
	defer cancel()

	show, hide := a.progressLine()

	r, err := c.Restore(ctx, f, size, o, func(r admin.Restore) {
		show(func() string { return fmt.Sprintf("%s: %d%%", r.Phase, r.Percent) })
	})

	hide()

	if err != nil {
		if begun := r.Phase == admin.RestoreStaging || r.Phase == admin.RestoreStarting; begun && !errors.Is(err, segue.ErrRefused) {
			a.Notef("the restore is incomplete; run the same command again to resume it")
		}

		return badBackup(path, err)
	}

	if err := a.Print(r, a.restoreSheet(r, o).String); err != nil {
		return err
	}

	if r.Partial != nil && r.Partial.Conflicts.Count > 0 {
		a.Notef("the processes in conflict lack writes of this copy, which stays until you resolve them or discard it")
		a.Nextf("segue restore --key KIND/KEY %s, to prefer the copy and discard the writes since the loss", path)
	}

	if r.Partial != nil && !o.DryRun {
		a.Nextf("segue dead-letters  |  segue losses")
	}

	return nil
}

func (a *app) restoreSheet(r admin.Restore, o admin.RestoreOptions) *render.Sheet {
	s, result := backupSheet(r.Backup), "restored"

	switch p := r.Partial; {
	case p != nil && p.Recreated.Count+p.Replaced.Count == 0:
		result = "nothing to restore"
	case o.DryRun:
		result = "can be restored; nothing was changed"
	case r.Resumed:
		result = "restored, resuming an earlier attempt"
	}

	if p := r.Partial; p != nil {
		replaced := "discarding their writes since the backup"
		if o.Select != nil && o.Select.Only != "" {
			replaced = "older than in this copy"
		}

		a.listRestored(s, "Recreate", "lost or missing", p.Recreated)
		a.listRestored(s, "Replace", replaced, p.Replaced)
		s.Line("Keep", "%s", phrase.Count(p.Kept))

		if p.Conflicts.Count > 0 {
			a.listRestored(s, "Conflict", "kept, although this copy may have writes that they lack", p.Conflicts)
		}
	}

	if r.Unreadable > 0 {
		s.Line("Unreadable", "%s, parked until a release can read them", phrase.Count(r.Unreadable))
	}

	if r.Ended > 0 {
		s.Line("Ended", "%s, whose state a Restart step of the release discards", phrase.Count(r.Ended))
	}

	if r.UnreadableMessages > 0 {
		s.Line("Warning", "%s messages that the release cannot read, such as %s",
			phrase.Plural(r.UnreadableMessages, "process keeps", "processes keep"), r.UnreadableMessage)
	}

	s.Line("Result", "%s", result)

	return s
}

func (a *app) listRestored(s *render.Sheet, label, meaning string, list admin.RestoredProcesses) {
	if list.Count == 0 {
		s.Line(label, "0")

		return
	}

	s.Line(label, "%s, %s", phrase.Count(list.Count), meaning)

	names, hint := list.Processes, ""
	if a.Format != render.FormatWide && len(names) > shownRestored {
		names, hint = names[:shownRestored], " (-o wide)"
	}

	for _, name := range names {
		s.Line("", "%s", render.Address(name))
	}

	if more := list.Count - uint64(len(names)); more > 0 {
		s.Line("", "and %s more%s", phrase.Count(more), hint)
	}
}
