package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
	"github.com/segue-cluster/segue/internal/text/wiretext"
)

func newProcesses(a *app) *cobra.Command {
	var quarantined bool

	cmd := &cobra.Command{
		Use:   "processes KIND[/PREFIX] | --quarantined",
		Short: "List, inspect, repair or delete processes",
		Long: "List the processes of a kind across the cluster, optionally by key prefix. A process that starts or\n" +
			"ends during the listing may be missing.\n\n" +
			"With --quarantined, list the processes that could not move with their shard. Their previous owner\n" +
			"serves them. A process marked unread is stored on a node that cannot decode it, and is not served.",
		Example: "  segue processes campaign\n  segue processes campaign/2026- -o jsonl\n  segue processes --quarantined\n" +
			"  segue processes retry campaign/odd\n  segue processes where campaign/odd",
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case quarantined != (len(args) == 0):
				return usagef(`specify a kind, or pass --quarantined; use "where PROCESS" to locate one process`)
			case quarantined:
				return a.listQuarantined(cmd.Context())
			}

			return a.listProcesses(cmd.Context(), args[0])
		},
	}
	cmd.Flags().BoolVar(&quarantined, "quarantined", false, "list quarantined processes")
	cmd.AddCommand(newProcessesWhere(a), newProcessesRetry(a), newProcessesReset(a))
	cmd.AddCommand(newProcessesGet(a), newProcessesPut(a), newProcessesPatch(a),
		newProcessesCall(a), newProcessesFollow(a), newProcessesDelete(a))

	return cmd
}

// listProcesses lists the processes that match KIND or KIND/PREFIX.
func (a *app) listProcesses(ctx context.Context, which string) error {
	kind, prefix, _ := strings.Cut(which, "/")

	return a.withClient(ctx, func(ctx context.Context, c *admin.Client) error {
		list := []string{}

		for process, err := range c.Keys(ctx, kind, prefix) {
			if err != nil {
				return err
			}

			list = append(list, process)
		}

		slices.Sort(list)
		if len(list) == 0 {
			a.Notef("no processes found")

			if at, err := c.Place(ctx, segue.Address{Kind: kind, Key: cmp.Or(prefix, "-")}); err == nil {
				a.noteUnknownKinds(ctx, c, at)
			}
		}

		return a.Print(list, func() string { return addressLines(list) })
	})
}

func (a *app) listQuarantined(ctx context.Context) error {
	return a.withClient(ctx, func(ctx context.Context, c *admin.Client) error {
		list, err := c.Quarantined(ctx)
		if err != nil {
			return err
		}

		if err := a.Print(list, func() string {
			if len(list) == 0 {
				return "no process is quarantined\n"
			}

			return processTable(list).Text(a.Printer)
		}); err != nil {
			return err
		}

		if len(list) > 0 {
			a.Nextf("segue processes retry %s", render.Argument(list[0].Process))
		}

		return nil
	})
}

func processTable(list []admin.Process) *render.Table {
	t := &render.Table{Columns: []render.Column{
		{Name: "PROCESS"},
		{Name: "STATE", Paint: render.PaintWord},
		{Name: "NODE"},
		{Name: "REFUSED BY"},
		{Name: "REASON"},
		{Name: "RELEASE", Wide: true},
		{Name: "SHARD", Wide: true, Right: true},
	}}

	for _, p := range list {
		t.Add(p.Process, string(p.State), p.Node, p.Refused, p.Reason, p.Release, strconv.FormatUint(uint64(p.Shard), 10))
	}

	return t
}

func newProcessesRetry(a *app) *cobra.Command {
	var all bool

	cmd := &cobra.Command{
		Use:   "retry PROCESS... | --all",
		Short: "Retry moving quarantined processes",
		Long: "Retry moving quarantined processes, given as kind/key, to the owners of their shards, for example\n" +
			"after deploying a fix under the same release number. A process that fails again stays where it is.\n" +
			"An unread process goes to a node of another release, if there is one.",
		Example: "  segue processes retry campaign/odd\n  segue processes retry --all",
		RunE: func(cmd *cobra.Command, args []string) error {
			if all != (len(args) == 0) {
				return usagef("list the processes, or pass --all")
			}

			return a.withClient(cmd.Context(), func(ctx context.Context, c *admin.Client) error {
				if all {
					list, err := c.Quarantined(ctx)
					if err != nil {
						return err
					}

					for _, p := range list {
						args = append(args, p.Process)
					}
				}

				return a.retry(ctx, c, args, all)
			})
		},
	}
	cmd.Flags().BoolVar(&all, "all", false, "every quarantined process")

	return cmd
}

// retry tries again to move quarantined processes to their shards' owners, and lists the results. With all, it
// skips processes that are lost or no longer quarantined.
func (a *app) retry(ctx context.Context, c *admin.Client, processes []string, all bool) error {
	list := []admin.Process{}

	for _, addr := range processes {
		p, err := retry(ctx, a, func(ctx context.Context) (admin.Process, error) { return c.RetryProcess(ctx, addr) })

		switch {
		case all && (errors.Is(err, segue.ErrNotFound) || errors.Is(err, segue.ErrRefused)):
			a.Notef("%s: %v", addr, err)
		case err != nil:
			return err
		default:
			list = append(list, p)
		}
	}

	if err := a.Print(list, func() string { return processTable(list).Text(a.Printer) }); err != nil {
		return err
	}

	a.Nextf("segue processes --quarantined")

	return nil
}

func newProcessesReset(a *app) *cobra.Command {
	var force bool

	cmd := &cobra.Command{
		Use:   "reset PROCESS...",
		Short: "Discard the state of processes and recreate them",
		Long: "Discard the state of lost, poisoned or quarantined processes, given as kind/key, and recreate them\n" +
			"empty. This cannot be undone. A parked process is intact, so its reset needs --force. That also\n" +
			"deletes a process of a removed kind.",
		Example: "  segue processes reset campaign/odd",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.withClient(cmd.Context(), func(ctx context.Context, c *admin.Client) error {
				list := []admin.Process{}

				if !force {
					if err := needReset(ctx, c, args); err != nil {
						return err
					}
				}

				for _, addr := range args { // not retried: a second reset would discard the writes made since the first
					p, err := c.ResetProcess(ctx, addr)
					if err != nil {
						return err
					}

					list = append(list, p)
				}

				return a.Print(list, func() string { return processTable(list).Text(a.Printer) })
			})
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "also reset healthy and parked processes, and those whose handler is stuck")

	return cmd
}

// needReset returns an error if one of the processes is healthy, is parked or does not exist.
func needReset(ctx context.Context, c *admin.Client, processes []string) error {
	for _, process := range processes {
		addr, err := segue.ParseAddress(process)
		if err != nil {
			return usagef("%v", err)
		}

		at, err := c.Place(ctx, addr) // ask the node, because addr may use another name of a renamed kind
		if err != nil {
			return err
		}

		switch {
		case at.Quarantine == nil:
			err = checkCondition(ctx, c, addr)
		case at.Quarantine.State == admin.ProcessUnread:
			err = refuseParked(addr)
		}

		if err != nil {
			return err
		}
	}

	return nil
}

// checkCondition is [needReset] for one process that is not quarantined.
func checkCondition(ctx context.Context, c *admin.Client, addr segue.Address) error {
	_, err := c.Capture(ctx, addr)

	switch {
	case err == nil:
		return &exitError{
			code: exitRefused,
			err:  fmt.Errorf("%s is healthy, and a reset would discard its state", addr),
			next: "add --force to reset it anyway",
		}
	case errors.Is(err, segue.ErrNotFound):
		return &exitError{code: exitNotFound, err: fmt.Errorf("process %s does not exist", addr)}
	case errors.Is(err, segue.ErrProcessLost):
		return nil
	}

	d, undescribed := c.GetProcess(ctx, addr)

	switch {
	case d.Condition == admin.ConditionParked, wiretext.IsParked(err.Error()): // the description may have failed
		return refuseParked(addr)
	case !errors.Is(err, segue.ErrPoisoned) && (undescribed != nil || d.Condition == admin.ConditionLive):
		return &exitError{
			code: exitRefused,
			err:  fmt.Errorf("%s may be healthy, and its state could not be checked: %w", addr, err),
			next: "add --force to reset it anyway",
		}
	}

	return nil
}

func refuseParked(addr segue.Address) error {
	return &exitError{
		code: exitRefused,
		err:  fmt.Errorf("%s is parked: its owner's release cannot read it, but its state is safe, and a reset would discard it", addr),
		next: "start a node of a release that can read it; to give it up, as after the removal of its kind, add --force",
	}
}
