package cli

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

func newProcessesWhere(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "where PROCESS...",
		Short: "Show the shard and owner of a process",
		Long: "Show where calls to a process, given as kind/key, are routed. The process is not called and need not\n" +
			"exist.",
		Example: "  segue processes where campaign/clean-water",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			addrs := make([]segue.Address, len(args))

			for i, arg := range args {
				addr, err := segue.ParseAddress(arg)
				if err != nil {
					return usagef("%v", err)
				}

				addrs[i] = addr
			}

			return a.withClient(cmd.Context(), func(ctx context.Context, c *admin.Client) error {
				places := make([]admin.Place, len(addrs))

				for i, addr := range addrs {
					p, err := c.Place(ctx, addr)
					if err != nil {
						return err
					}

					places[i] = p
				}

				a.noteUnknownKinds(ctx, c, places...)

				return a.Print(places, func() string { return placeTable(places).Text(a.Printer) })
			})
		},
	}
}

// noteUnknownKinds warns about kinds that no release lists. Such a kind is a typo, or the new name of a renamed
// kind that the queried node does not know yet. The shard shown is then wrong, because the node hashes the name as
// typed instead of the kind's original name.
func (a *app) noteUnknownKinds(ctx context.Context, c *admin.Client, places ...admin.Place) {
	releases, err := c.Versions(ctx)
	if err != nil {
		return // the warning is optional
	}

	kinds := map[string]bool{}

	for _, r := range releases {
		for name := range r.Versions {
			kind, _, _ := strings.Cut(name, ".") // messages and replies are listed as kind.name
			kinds[kind] = true
		}
	}

	for _, p := range places {
		if kind, _, _ := strings.Cut(p.Process, "/"); len(kinds) > 0 && !kinds[kind] {
			a.Notef("this node does not define kind %q, only %s", kind, strings.Join(slices.Sorted(maps.Keys(kinds)), ", "))
		}
	}
}

func placeTable(places []admin.Place) *render.Table {
	t := &render.Table{Columns: []render.Column{
		{Name: "PROCESS"},
		{Name: "SHARD", Right: true},
		{Name: "OWNER"},
		{Name: "RELEASE"},
		{Name: "STATE", Paint: render.PaintWord},
		{Name: "TO"},
		{Name: "MIRROR"},
		{Name: "DETAIL"},
	}}

	for _, p := range places {
		state, detail := string(p.State), ownerDetail(p.Owner)

		if p.Lost > 0 {
			detail = "its shard lost " + phrase.Plural(p.Lost, "process", "processes") + "; if this is one of them, calls get process_lost"
		}

		if q := p.Quarantine; q != nil {
			state, detail = string(q.State), strings.TrimSuffix("refused by "+q.Refused+": "+q.Reason, ": ")
		}

		t.Add(p.Process, strconv.FormatUint(uint64(p.Shard), 10), p.Owner.Owner, p.Release, state, p.Assigned, mirrorWords(p.Owner), detail)
	}

	return t
}
