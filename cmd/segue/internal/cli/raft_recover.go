package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cluster"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
	"github.com/segue-cluster/segue/internal/cluster/consensus"
)

type recoverFlags struct {
	dir   string
	lost  []string
	force bool
}

func newRaftRecover(a *app) *cobra.Command {
	var f recoverFlags

	cmd := &cobra.Command{
		Use:   "recover [--lost NODE,...] [--data-dir DIR]",
		Short: "Recover from the permanent loss of a quorum",
		Long: "Make the survivor with the most recent log the leader, without the lost voters. Send the command to\n" +
			"any running member; no node stops, and all keep their state. Without --lost, nothing is changed.\n\n" +
			"With --data-dir, rewrite the directory of a stopped survivor instead, then start it as usual. Choose\n" +
			"the one with the highest term, then the highest index.\n\n" +
			"Make sure that the lost voters cannot return: they would form a second cluster that owns the same\n" +
			"processes.",
		Example: "  segue raft recover\n" +
			"  segue raft recover --lost shop_1.0.0@10.0.3.12:7946,shop_1.0.0@10.0.3.13:7946\n" +
			"  segue raft recover --data-dir /var/lib/keeper --lost keeper_0.3.0@k2:7946,keeper_0.3.0@k3:7946",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case f.dir != "":
				return a.recoverDirectory(cmd.Context(), &f)
			case cmd.Flags().Changed("data-dir"):
				return usagef("--data-dir is empty: give the directory of a stopped survivor, or omit the flag")
			}

			return a.withClient(cmd.Context(), func(ctx context.Context, c *admin.Client) error { return a.recoverRunning(ctx, c, &f) })
		},
	}
	a.pathVar(cmd.Flags(), &f.dir, "data-dir", "", "data directory of a stopped survivor (default: recover through the admin API)")
	cmd.Flags().StringSliceVar(&f.lost, "lost", nil, "permanently lost voters, by name or ID")
	cmd.Flags().BoolVar(&f.force, "force", false,
		"proceed even if a survivor would exit or, with --data-dir, a lost voter's address responds")

	return cmd
}

func (a *app) recoverRunning(ctx context.Context, c *admin.Client, f *recoverFlags) error {
	r, err := c.Recover(ctx, admin.RecoverRequest{Lost: f.lost, Force: f.force})
	if err != nil {
		return err
	}

	if err := a.showRecovery(&r, ""); err != nil {
		return err
	}

	switch lost := silentVoters(&r); {
	case r.Recovered:
		a.Notef("recovered: %s leads", render.Printable(r.Leader))
		a.Nextf("segue raft list  |  segue losses")
	case r.Leader != "":
		a.Notef("no recovery is needed: %s leads", render.Printable(r.Leader))
	case 2*len(lost) < len(r.Voters):
		a.Nextf("a majority of voters responds: check the network between them")
	default:
		a.Nextf("if they cannot return: segue raft recover --lost %s", render.Printable(strings.Join(lost, ",")))
	}

	return nil
}

// refused returns the exit error for a command that the cluster's state does not allow.
func refused(next string, err error) error {
	return &exitError{code: exitRefused, err: err, next: next}
}

func (a *app) recoverDirectory(ctx context.Context, f *recoverFlags) (err error) {
	r, err := cluster.OpenRecovery(f.dir, slog.New(slog.DiscardHandler))

	switch {
	case errors.Is(err, consensus.ErrInUse):
		return refused("stop the node that uses this directory", err)
	case errors.Is(err, segue.ErrRefused):
		return refused("", err)
	case err != nil:
		return err
	}

	defer func() { err = errors.Join(err, r.Close()) }()

	ids, err := r.Find(f.lost)
	if err != nil {
		return &exitError{code: exitNotFound, err: err}
	}

	plan := recoveryOf(ctx, r, ids)

	if len(f.lost) == 0 {
		if err := a.showRecovery(&plan, plan.Node); err != nil {
			return err
		}

		if lost := silentVoters(&plan); 2*len(lost) < len(plan.Voters) {
			a.Nextf("restart %s: together with the reachable voters it forms a majority", plan.Node)
		} else {
			a.Nextf("segue raft recover --data-dir %s --lost %s", f.dir, strings.Join(lost, ","))
		}

		return nil
	}

	if err := r.Needed(ids); err != nil {
		return refused("", err)
	}

	for _, v := range plan.Voters {
		if v.Lost && v.Answers && !f.force {
			return refused("stop it, or add --force if another program uses that address",
				fmt.Errorf("%s may still be running: %s accepts connections", v.Node, r.Table.Members[v.ID].Addrs.Data))
		}
	}

	if err := r.Write(ids); err != nil {
		return err
	}

	plan.Generation, plan.Recovered = r.Table.Generation, true

	if err := a.showRecovery(&plan, plan.Node); err != nil {
		return err
	}

	a.Nextf("start %s as before  |  segue raft list  |  segue losses", plan.Node)

	return nil
}

func recoveryOf(ctx context.Context, r *cluster.Recovery, lost []segue.NodeID) admin.Recovery {
	plan := admin.Recovery{
		Cluster: r.Table.Cluster, Generation: r.Table.Generation, Node: r.Name(r.Node), Term: r.Last.Term, Index: r.Last.Index,
	}

	for _, id := range r.Voters {
		plan.Voters = append(plan.Voters, admin.RecoveryVoter{
			Node: r.Name(id), ID: id, Lost: slices.Contains(lost, id), Answers: id != r.Node && r.Answers(ctx, id),
		})
	}

	return plan
}

// silentVoters returns the voters that may be lost: nothing responds at their addresses.
func silentVoters(r *admin.Recovery) []string {
	var names []string

	for _, v := range r.Voters {
		if v.Node != r.Node && !v.Answers {
			names = append(names, v.Node)
		}
	}

	return names
}

// showRecovery prints r; offline is the node whose directory was read, if any.
func (a *app) showRecovery(r *admin.Recovery, offline string) error {
	return a.Print(r, func() string {
		t := &render.Table{Columns: []render.Column{{Name: "VOTER"}, {Name: "STATE"}, {Name: "ID", Wide: true}}}

		for _, v := range r.Voters {
			state := "silent"

			switch {
			case v.Node == offline:
				state = "this directory"
			case v.Lost && r.Recovered:
				state = "given up"
			case v.Answers:
				state = "answers"
			}

			t.Add(v.Node, state, v.ID.String())
		}

		return fmt.Sprintf("cluster %s, generation %d, log up to term %d, index %d\n",
			r.Cluster, r.Generation, r.Term, r.Index) + t.Text(a.Printer)
	})
}
