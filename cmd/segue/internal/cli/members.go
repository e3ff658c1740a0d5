package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
	"github.com/segue-cluster/segue/internal/text/input"
	"github.com/segue-cluster/segue/internal/text/phrase"
	"github.com/segue-cluster/segue/internal/text/releasename"
)

func newMembers(a *app) *cobra.Command {
	var statuses, release string

	cmd := &cobra.Command{
		Use:   "members",
		Short: "List nodes and their health",
		Long: "List nodes. STATE is the summary, and notes below the table explain any problem. GOSSIP shows\n" +
			"reachability, RAFT the Raft role, LEASE whether the node may serve, and UP how long the queried node\n" +
			"has known it.",
		Example: "  segue members\n  segue members --release 1.0.1 -o wide\n  segue members --status failed,fenced",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withClient(cmd.Context(), func(ctx context.Context, c *admin.Client) error {
				all, err := c.Members(ctx)
				if err != nil {
					return err
				}

				picked := pickMembers(all, statuses, release)
				if len(picked) == 0 {
					return &exitError{
						code: exitNotFound,
						err:  fmt.Errorf("none of %s matches", phrase.Plural(uint64(len(all)), "member", "members")),
					}
				}

				if err := a.Print(picked, func() string { return a.memberTable(picked).Text(a.Printer) }); err != nil {
					return err
				}

				a.memberNotes(picked)

				return nil
			})
		},
	}
	keywordVar(cmd.Flags(), &statuses, "status", "",
		"filter by status: alive, suspect, failed, leaving, left, fenced, or a state such as silent")
	cmd.Flags().StringVar(&release, "release", "", "only nodes of this release")

	return cmd
}

// memberRelease resolves a release as it was typed, such as v1.0.1, against those of the members.
func memberRelease(members []admin.Member, typed string) string {
	known := make([]string, len(members))
	for i, m := range members {
		known[i] = m.Release
	}

	return input.Release(typed, known)
}

func pickMembers(all []admin.Member, statuses, release string) []admin.Member {
	var picked []admin.Member

	release = memberRelease(all, release)

	for _, m := range all {
		if (statuses == "" || hasStatus(m, strings.Split(statuses, ","))) && (release == "" || releasename.Matches(m.Release, release)) {
			picked = append(picked, m)
		}
	}

	return picked
}

// hasStatus reports whether wanted contains m's Status, its State, or the code of one of its Flags.
func hasStatus(m admin.Member, wanted []string) bool {
	return slices.Contains(wanted, string(m.Status)) || slices.Contains(wanted, m.State) ||
		slices.ContainsFunc(m.Flags, func(f admin.Flag) bool { return slices.Contains(wanted, f.Code) })
}

func (a *app) memberTable(members []admin.Member) *render.Table {
	t := &render.Table{Columns: []render.Column{
		{Name: "NODE"},
		{Name: "STATE", Paint: render.PaintMemberState},
		{Name: "RELEASE"},
		{Name: "GOSSIP", Paint: render.PaintWord},
		{Name: "RAFT"},
		{Name: "LEASE", Paint: render.PaintWord},
		{Name: "SHARDS", Right: true},
		{Name: "PROCESSES", Right: true},
		{Name: "UP", Right: true},
		{Name: "ID", Wide: true},
		{Name: "INCARNATION", Wide: true, Right: true},
		{Name: "GOSSIP ADDRESS", Wide: true},
		{Name: "DATA", Wide: true},
		{Name: "ADMIN", Wide: true},
		{Name: "GATEWAY", Wide: true},
		{Name: "HOST", Wide: true},
	}}

	located := slices.ContainsFunc(members, func(m admin.Member) bool { return m.Zone != "" || m.Machine != "" })
	if located {
		t.Columns = append(t.Columns, render.Column{Name: "ZONE"}, render.Column{Name: "MACHINE"})
	}

	judged := slices.ContainsFunc(members, func(m admin.Member) bool { return m.Standing != "" }) // only hosts have a standing
	if judged {
		t.Columns = append(t.Columns, render.Column{Name: "STANDING"})
	}

	for _, m := range members {
		shards := ""
		processes := ""
		up := ""
		if m.Hosting {
			shards, processes = phrase.Count(uint64(m.Shards)), phrase.Count(m.Processes)
		}

		switch m.Gossip {
		case admin.StatusAlive, admin.StatusSuspect, admin.StatusLeaving:
			up = a.Since(m.Since)
		case admin.StatusFailed, admin.StatusLeft, admin.StatusFenced, admin.StatusUnknown:
		}

		row := []string{
			m.Node, phrase.Code(m.State), m.Release, string(m.Gossip),
			string(m.Raft), string(m.Lease), shards, processes, up, m.ID.String(),
			render.Number(m.Incarnation), m.Addrs.Gossip, m.Addrs.Data, m.Addrs.Admin, m.Addrs.Gateway, m.Host,
		}
		if located {
			row = append(row, m.Zone, m.Machine)
		}

		if judged {
			row = append(row, phrase.Code(string(m.Standing)))
		}

		t.Add(row...)
	}

	return t
}

// memberNotes prints a summary and each member's problems below the table.
func (a *app) memberNotes(members []admin.Member) {
	if !a.Format.HumanReadable() {
		return
	}

	flagged, unserved := 0, uint64(0)

	for _, m := range members {
		if m.Lease == admin.LeaseOver || m.Status == admin.StatusFenced {
			unserved += uint64(m.Shards)
		}

		if len(m.Flags) > 0 {
			flagged++
		}
	}

	summary := "none with problems"
	if flagged > 0 {
		summary = fmt.Sprintf("%d with problems", flagged)
	}

	if unserved > 0 {
		summary += "; " + phrase.Plural(unserved, "shard", "shards") + " not served"
	}

	a.Notef("%s, %s", phrase.Plural(uint64(len(members)), "node", "nodes"), summary)

	explained := map[[2]string]bool{}

	for _, m := range members {
		if key := [2]string{m.Release, m.DecidedBy}; m.Standing != "" && !explained[key] {
			explained[key] = true

			a.Notef("release %s is %s: %s", render.Printable(m.Release), phrase.Code(string(m.Standing)), render.Printable(m.DecidedBy))
		}
	}

	for _, m := range members {
		for _, f := range m.Flags {
			a.Notef("! %s %s: %s", render.Printable(m.Node), phrase.Code(f.Code), render.Printable(f.Text))
		}
	}
}
