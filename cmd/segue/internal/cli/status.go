package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
	"github.com/segue-cluster/segue/internal/text/phrase"
)

func newStatus(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show cluster health, the leader and shards by release",
		Long: "Show cluster health, the leader and shards by release. Without a leader, shows the node's last known\n" +
			"view and exits with 5.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.withClient(cmd.Context(), func(ctx context.Context, c *admin.Client) error {
				s, err := c.Status(ctx)
				if err != nil {
					return err
				}

				if err := a.Print(s, func() string { return a.statusText(s) }); err != nil {
					return err
				}

				if s.Stale {
					return &exitError{code: exitUnavailable, err: errors.New("the node sees no leader; showing its last known view")}
				}

				return nil
			})
		},
	}
}

func (a *app) statusText(s admin.Status) string {
	var t render.Sheet

	t.Line("Cluster", "%s  %s", render.Cell(s.Cluster), a.Word(strings.ToUpper(string(s.Health))))

	for _, r := range phrase.Reasons(&s) {
		t.Line("", "%s", render.Cell(r.Text))
	}

	if text := phrase.Trouble(s.Trouble); text != "" {
		t.Line("Trouble", "%s (%s)", text, phrase.TroubleCommand)
	}

	leader := render.Cell(s.Leader)
	if s.Stale {
		leader = "none"
	}

	t.Line("Leader", "%s  term %d, index %d, voters %d/%d, %s", leader, s.Term, s.Index, s.VotersHealthy, s.Voters,
		"tolerates "+phrase.Plural(uint64(max(s.Tolerates, 0)), "failure", "failures"))

	name := "Releases"
	for _, r := range s.Releases {
		t.Line(name, "%s  %s  %d/%d shards (%.1f%%)%s", render.Cell(r.Release),
			phrase.Plural(uint64(max(r.Nodes, 0)), "node", "nodes"), r.Shards, s.Shards.Total, r.Share*100, standingOf(&r))

		name = ""
	}

	t.Line("Shards", "%s", phrase.Shards(s.Shards))

	if all := s.Shards.Mirrored + s.Shards.Unmirrored; all > 0 {
		t.Line("Mirrors", "%d of %d in sync", s.Shards.Mirrored, all)
	}

	switch origin := s.Store; {
	case origin == nil:
	case origin.Empty:
		t.Line("Store", "was empty when the cluster formed, %s ago", a.Since(origin.Formed))
	default:
		t.Line("Store", "resumed from a former cluster, %s ago", a.Since(origin.Formed))
	}

	if b := s.Backups; b != nil {
		t.Line("Backups", "%s", phrase.Backups(b))

		if b.Failure != "" {
			t.Line("", "the latest one failed: %s", render.Cell(b.Failure))
		}
	}

	if ro := s.Rollout; ro != nil {
		t.Line("Rollout", "%d  %s -> %s  %s  %s  %s ago", ro.Revision, render.Cell(ro.From), render.Cell(ro.To),
			a.Word(strings.ToUpper(string(ro.Phase))), stageWords(*ro), a.Since(ro.Updated))

		if ro.Message != "" {
			t.Line("", "%s", render.Cell(ro.Message))
		}
	}

	if s.Losses.Losses > 0 {
		t.Line("Lost", "%s in %s (segue losses)", phrase.Plural(s.Losses.Processes, "process", "processes"),
			phrase.Plural(uint64(s.Losses.Losses), "loss", "losses"))
	}

	if phrase.Quorumless(&s) {
		t.Line("Next", "%s %s", phrase.QuorumAdvice, phrase.QuorumCommand)
	} else if ro := s.Rollout; ro != nil && !ro.Phase.Ended() {
		t.Line("Next", "%s", render.NextCommands(ro))
	}

	return t.String()
}

// stageWords says how far a rollout has come.
func stageWords(ro admin.RolloutSummary) string {
	if ro.Phase.Ended() || ro.Stage < 1 || ro.Stage > len(ro.Stages) {
		return fmt.Sprintf("%d/%d shards", ro.Share.At, ro.Share.Total)
	}

	return fmt.Sprintf("stage %d/%d (%s), %d/%d shards", ro.Stage, len(ro.Stages), phrase.Stage(&ro, ro.Stage-1),
		ro.Share.At, ro.Share.Total)
}

// standingOf returns the end of a release's line.
func standingOf(r *admin.Release) string {
	if r.Standing == "" {
		return ""
	}

	return "  " + render.Cell(phrase.Code(string(r.Standing))+": "+r.DecidedBy)
}
