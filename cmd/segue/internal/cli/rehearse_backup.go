package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet"
)

// The release names under which the old and the new program run. They replace the programs' own names, which may
// be equal, because a rehearsal needs two distinct releases.
const oldRelease, newRelease = "old", "new"

// A backupRehearsal rehearses the processes of a backup file. It runs the old and the new program on this machine,
// as a temporary cluster that serves no calls.
type backupRehearsal struct {
	file, old, next string
	args            []string
}

func (b *backupRehearsal) validate(to string) error {
	switch {
	case b.file == "" && (b.old != "" || b.next != "" || len(b.args) > 0):
		return usagef("--old, --new and --arg need --backup")
	case b.file == "":
	case b.old == "" || b.next == "":
		return usagef("--backup needs --old and --new: the programs of both releases")
	case to != "":
		return usagef("--to does not apply to --backup, whose target is --new")
	}

	return nil
}

// rehearseBackup restores a backup into the old program and rehearses it with the new one.
func (a *app) rehearseBackup(ctx context.Context, b *backupRehearsal, req admin.RehearsalRequest) (re admin.Rehearsal, err error) {
	file, size, err := openBackup(b.file)
	if err != nil {
		return re, err
	}
	defer file.Close()

	dir, err := os.MkdirTemp("", "segue-rehearse-")
	if err != nil {
		return re, fmt.Errorf("create a directory: %w", err)
	}
	defer os.RemoveAll(dir)

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	f, err := fleet.New(dir)
	if err != nil {
		return re, err
	}
	defer f.Close()

	f.OnExit = func(err error) {
		cancel(fmt.Errorf("%w\nboth programs must pass their arguments to node.LoadConfig, in a version of Segue that has --rehearsal-only",
			err))
	}

	defer func() {
		if cause := context.Cause(ctx); err != nil && cause != nil && !errors.Is(cause, context.Canceled) {
			err = cause
		}
	}()

	c, err := b.start(ctx, f, func(c *admin.Client) error {
		_, err := c.Restore(ctx, file, size, admin.RestoreOptions{AcceptLosses: true}, nil)
		if err != nil {
			return badBackup(b.file, err)
		}

		return nil
	})
	if err != nil {
		return re, err
	}
	defer c.Close()

	req.To = newRelease

	return a.rehearseWith(ctx, c, req)
}

// start starts the old program, calls restore, and starts the new one.
func (b *backupRehearsal) start(ctx context.Context, f *fleet.Fleet, restore func(*admin.Client) error) (*admin.Client, error) {
	poller := fleet.Poller{Timeout: time.Minute, Interval: 50 * time.Millisecond}

	old, err := b.run(f, b.old, oldRelease)
	if err != nil {
		return nil, err
	}

	if err := poller.Until(ctx, "the old program is ready",
		func(ctx context.Context) error { return old.Probe(ctx, "/readyz") }); err != nil {
		return nil, err
	}

	if err := restore(old.Admin); err != nil {
		return nil, err
	}

	if _, err := b.run(f, b.next, newRelease, "--join", old.Addrs.Gossip); err != nil {
		return nil, err
	}

	return old.Admin, poller.Until(ctx, "the new program has joined", func(ctx context.Context) error {
		return fleet.Hosting(ctx, old.Admin, newRelease, 1)
	})
}

// run starts a program without the SEGUE_* environment variables, which may point to a real cluster.
func (b *backupRehearsal) run(f *fleet.Fleet, program, release string, flags ...string) (*fleet.Node, error) {
	n, err := f.NewNode(release)
	if err != nil {
		return nil, err
	}

	env := slices.DeleteFunc(os.Environ(), func(kv string) bool { return strings.HasPrefix(kv, "SEGUE_") })
	args := slices.Concat([]string{program}, b.args, []string{"--rehearsal-only", release}, flags)

	if err := n.Start(fleet.Command{Args: args, Env: env, CleanEnv: true}); err != nil {
		return nil, usagef("--%s %s: %v", release, program, err)
	}

	return n, nil
}
