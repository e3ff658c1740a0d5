package cli

import (
	"context"
	"fmt"
	"os"
	"path"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

func newLossesCopies(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "copies",
		Short: "List the state that nodes have retained because the cluster may lack it",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withClient(cmd.Context(), func(ctx context.Context, c *admin.Client) error {
				all, err := c.Copies(ctx)
				if err != nil {
					return err
				}

				defer a.adviseOnCopies(all, admin.RestoreLost)

				return a.Print(all, func() string { return a.copyTable(all.Copies) })
			})
		},
	}
}

// copiesToShow returns the retained copies if the output is a table.
func (a *app) copiesToShow(ctx context.Context, c *admin.Client) admin.Copies {
	if !a.Format.HumanReadable() {
		return admin.Copies{}
	}

	all, err := c.Copies(ctx)
	if err != nil {
		a.Notef("failed to list retained copies: %v", err)
	}

	return all
}

// newestCopies returns the IDs of each shard's newest copies. There are several if they are equal or not comparable.
func newestCopies(copies []admin.Copy) map[segue.ShardID][]string {
	newest := map[segue.ShardID][]string{}

	for i := range copies {
		for _, id := range copies[i].Newest {
			newest[id] = append(newest[id], copies[i].ID)
		}
	}

	return newest
}

// showCopies adds the retained copies to the table of losses.
func (a *app) showCopies(all admin.Copies, unaccepted bool) {
	if len(all.Copies) > 0 {
		fmt.Fprintf(a.Out, "\n%s", a.copyTable(all.Copies))
	}

	if unaccepted {
		a.adviseOnCopies(all, admin.RestoreLost)
	} else {
		a.adviseOnCopies(admin.Copies{Copies: all.Copies, Shelved: all.Shelved}, admin.RestoreMissing)
	}
}

func (a *app) copyTable(copies []admin.Copy) string {
	if len(copies) == 0 {
		return "no retained copies\n"
	}

	t := &render.Table{Columns: []render.Column{
		{Name: "COPY"},
		{Name: "NODE"},
		{Name: "SHARDS", Right: true},
		{Name: "NEWEST FOR"},
		{Name: "SIZE", Right: true},
		{Name: "AGE"},
		{Name: "FILES"},
	}}

	for _, c := range copies {
		files := strings.Join(c.Files, " ")
		if len(c.Files) > 1 && a.Format != render.FormatWide {
			files = path.Join(path.Dir(c.Files[0]), c.ID+".*")
		}

		t.Add(c.ID, c.Node, strconv.Itoa(len(c.Shards)), a.shardList(c.Newest), render.Bytes(c.Bytes), a.Since(c.Written), files)
	}

	return t.Text(a.Printer)
}

// shownShards is how many shards the table names for each copy, unless the output is wide.
const shownShards = 6

func (a *app) shardList(ids []segue.ShardID) string {
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = strconv.FormatUint(uint64(id), 10)
	}

	if more := len(names) - shownShards; more > 0 && a.Format != render.FormatWide {
		return fmt.Sprintf("%s and %d more (-o wide)", strings.Join(names[:shownShards], ","), more)
	}

	return strings.Join(names, ",")
}

func (a *app) adviseOnCopies(all admin.Copies, scope admin.RestoreScope) {
	for _, s := range all.Shelved {
		a.Notef(`%s keeps %s of another major version of %s; roll out that version again, or discard them with "segue versions rewrite %s"`,
			s.Node, phrase.Plural(s.Processes, "state", "states"), s.Kind, s.Kind)
	}

	if len(all.Unreachable) > 0 {
		a.Notef("no answer from %s; a stopped node may have *.retained files in its data directory", strings.Join(all.Unreachable, ", "))
	}

	if len(all.Copies) == 0 {
		return
	}

	if len(all.Copies) > 1 {
		a.Notef("restore each copy, from the top: an older one may have processes that a newer one lacks")
	}

	a.Nextf("segue losses fetch %s FILE && segue restore --%s FILE", all.Copies[0].ID, scope)

	if scope != admin.RestoreLost {
		a.Nextf("segue restore --lost FILE, for the running processes that are older than in the copy")
	}

	a.Nextf("segue losses discard %s, if you do not need it; accepting its losses also deletes a copy, unless running processes are older",
		all.Copies[0].ID)
}

func newLossesFetch(a *app) *cobra.Command {
	return &cobra.Command{
		Use:     "fetch COPY FILE",
		Short:   "Download a retained copy as a backup",
		Example: "  segue losses fetch memory-412 rescued.segue\n  segue restore --lost rescued.segue",
		Args:    cobra.ExactArgs(2),
		RunE:    func(cmd *cobra.Command, args []string) error { return a.fetchCopy(cmd.Context(), args[0], args[1]) },
	}
}

func (a *app) fetchCopy(ctx context.Context, id, file string) error {
	if _, err := os.Lstat(file); err == nil {
		return &exitError{code: exitRefused, err: fmt.Errorf("%s exists", file), next: "choose another name"}
	}

	return a.withClientFor(ctx, 0, func(ctx context.Context, c *admin.Client) error {
		b, err := c.FetchCopy(ctx, id, file)
		if err != nil {
			return err
		}

		return a.Print(b, backupSheet(b).String)
	})
}

func newLossesDiscard(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "discard COPY",
		Short: "Delete a retained copy; this cannot be undone",
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withClient(cmd.Context(), func(ctx context.Context, c *admin.Client) error {
				gone, err := c.DiscardCopy(ctx, args[0])
				if err != nil {
					return err
				}

				return a.Print(gone, func() string { return fmt.Sprintf("discarded %s on %s\n", gone.ID, gone.Node) })
			})
		},
	}
}
