package cli

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/cmd/segue/internal/render"
	"github.com/segue-cluster/segue/internal/httpapi"
)

// An error is reported once, without the text of its sentinel error at the end.
func TestErrorsAreSaidOnce(t *testing.T) {
	t.Parallel()

	problem := func(err error) error { return &admin.ProblemError{Problem: httpapi.ProblemOf(err)} }

	for _, tt := range []struct {
		err    error
		ctrlC  bool
		stderr string
	}{
		{problem(fmt.Errorf("no node of release 9: start one: %w", segue.ErrNotFound)), false, "segue: no node of release 9: start one\n"},
		{problem(fmt.Errorf("abort it first: %w", segue.ErrRefused)), false, "segue: abort it first\n"},
		{problem(segue.ErrRefused), false, "segue: the command was refused by its guard\nnext: check the current state before retrying\n"},
		{fmt.Errorf("no answer: %w", context.Canceled), true, "segue: interrupted\n"},
		{
			fmt.Errorf("%w at unix:///a: %w", admin.ErrUnreachable, &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.EACCES)}), false,
			"segue: cannot reach the admin API at unix:///a: dial: connect: permission denied\n" +
				"next: run this as the node's user, or as a member of its socket's group\n",
		},
	} {
		ctx, cancel := context.WithCancel(t.Context())
		if tt.ctrlC {
			cancel()
		}

		var errs bytes.Buffer

		a := newApp()
		a.Err, a.started = &errs, true

		a.report(ctx, newRoot(a), tt.err)
		if errs.String() != tt.stderr {
			t.Errorf("report(%v) says %q, want %q", tt.err, &errs, tt.stderr)
		}

		cancel()
	}
}

// A rollout that goes back cannot be aborted.
func TestNothingToAbortOnTheWayBack(t *testing.T) {
	t.Parallel()

	if got := render.NextCommands(&admin.RolloutSummary{Revision: 2, Phase: admin.RollingBack}); strings.Contains(got, "abort") {
		t.Errorf("mayFollow() = %q of a rollout that goes back", got)
	}
}

// A server is shown as a keeper only if it is known to be one.
func TestKeepers(t *testing.T) {
	t.Parallel()

	for want, s := range map[string]admin.RaftServer{"yes": {}, "no": {Hosting: true}, "unknown": {Unknown: true}} {
		s.Node, s.Role = "a", admin.RaftVoter

		got := raftTable(admin.Raft{Servers: []admin.RaftServer{s}}).Text(newApp().Printer)
		if !strings.Contains(got, "voter  "+want+" ") {
			t.Errorf("the table of %+v is\n%s", s, got)
		}
	}
}

// A node may have lost many processes: the table names some of them.
func TestLossesNameSomeProcesses(t *testing.T) {
	t.Parallel()

	a := newApp()
	losses := []admin.Loss{{Processes: []string{"a/1", "a/2", "a/3", "a/4", "a/5"}}}

	if got := a.lossTable(losses, nil).Text(a.Printer); !strings.Contains(got, "a/1 a/2 a/3 and 2 more (-o wide)") {
		t.Errorf("the table is\n%s", got)
	}

	a.Format = render.FormatWide
	if got := a.lossTable(losses, nil).Text(a.Printer); !strings.Contains(got, "a/4 a/5") {
		t.Errorf("the wide table is\n%s", got)
	}
}
