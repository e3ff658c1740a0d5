package fleet_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

func shell(script string) fleet.Command { return fleet.Command{Args: []string{"sh", "-c", script}} }

func wantError(t *testing.T, err error, text string) {
	t.Helper()

	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want an error with %q", err, text)
	}
}

func TestOnlyAnUnaskedExitIsReported(t *testing.T) {
	t.Parallel()

	err := fleet.Supervise(fleettest.Context(t, fleettest.Timeout), t.TempDir(), func(ctx context.Context, g *fleet.Group) error {
		killed, err := g.Start("p", shell("exec sleep 600"))
		fleettest.Must(t, err)
		fleettest.Must(t, fleet.Kill(killed))
		fleettest.Must(t, ctx.Err())
		wantError(t, fleet.Kill(killed), "already finished")

		_, err = g.Start("p", shell("echo last words; exit 3"))
		fleettest.Must(t, err)
		<-ctx.Done()

		return ctx.Err()
	})
	wantError(t, err, "(exit status 3); its last log lines:\nlast words")
}

func TestLogContinuesWithinAGroup(t *testing.T) {
	t.Parallel()

	dir := t.TempDir()

	for range 2 {
		g := &fleet.Group{LogDir: dir}

		for _, want := range []string{"x\n", "x\nx\n"} {
			p, err := g.Start("p", shell("echo x"))
			fleettest.Must(t, err)
			fleettest.Must(t, p.Wait(t.Context(), 0))

			if got := p.Log(); got != want {
				t.Errorf("Log() = %q, want %q", got, want)
			}
		}
	}
}

func TestDescendantsAreKilled(t *testing.T) {
	t.Parallel()

	c := shell("sleep 600 &")
	c.Pipes = true
	p := fleettest.New(t).Start("p", c)

	// The pipe closes when the descendant has exited too.
	fleettest.Must(t, p.Stdout.SetReadDeadline(time.Now().Add(fleettest.Timeout)))
	_, err := io.ReadAll(p.Stdout)
	fleettest.Must(t, err)
}

func TestFailedStart(t *testing.T) {
	t.Parallel()

	g := &fleet.Group{LogDir: t.TempDir()}
	defer g.Close()

	_, err := g.Start("p", fleet.Command{Args: []string{"/no/such/program"}, Pipes: true})
	wantError(t, err, "no such file")

	_, err = g.Start("p", fleet.Command{Args: []string{"true"}, Launch: func(func() error) error { return errors.New("no namespace") }})
	wantError(t, err, "no namespace")
}

func TestOutput(t *testing.T) {
	t.Parallel()

	if got := fleettest.Run(t, fleet.Command{Args: []string{"env"}, CleanEnv: true}); got != "" {
		t.Errorf("a clean environment has %q", got)
	}

	_, err := fleet.Output(t.Context(), shell("echo out; echo err >&2; false"))
	wantError(t, err, "exit status 1\nout\nerr")

	_, err = fleet.Output(fleettest.Context(t, time.Millisecond), shell("sleep 600"))
	wantError(t, err, context.DeadlineExceeded.Error())
}

func TestPollerReportsTheLastError(t *testing.T) {
	t.Parallel()

	poller := fleet.Poller{Timeout: time.Millisecond, Interval: time.Hour}
	wantError(t, poller.Until(t.Context(), "it rains", func(context.Context) error { return errors.New("sunny") }), "until it rains: context deadline exceeded: sunny")
}
