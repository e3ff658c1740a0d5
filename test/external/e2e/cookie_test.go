//go:build e2e && unix

package e2e_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

// The cookie of a cluster of processes is changed while every process of theirs is
// written: each write is answered at the first try, and nobody is taken for dead.
// A node that comes with the old cookie says on one line why it does not get in.
func TestCookieChanges(t *testing.T) {
	t.Parallel()

	ctx := fleettest.Context(t, 3*within)

	f := &fixture{t: t, shards: shards}
	f.place = func(s *nodeSpec) {
		s.Cookie = filepath.Join(f.Dir, "cookie-"+s.Name)
		f.copy(f.Cookie, s.Cookie)
	}
	f.form(ctx, shards, shards, 1)

	l := newLoad(ctx, t, f)
	l.progressed(ctx, 1)

	next := filepath.Join(f.Dir, "next")
	if _, err := identity.WriteCookieFile(next); err != nil {
		t.Fatal(err)
	}

	for _, c := range f.nodes {
		f.copy(next, c.spec.Cookie+identity.NextSuffix)
	}

	before, err := f.nodes[0].admin.Status(ctx)
	if err != nil {
		t.Fatal(err)
	}

	tries := l.repeated.Load()

	for _, want := range []string{"install", "use", "remove", "finished"} {
		if got, err := f.nodes[1].admin.RotateCookie(ctx, admin.RotateRequest{}); err != nil || got.Step != want {
			t.Fatalf("the step %s: %+v, %v", want, got, err)
		}

		l.progressed(ctx, 5)
	}

	if n := l.repeated.Load() - tries; n > 0 {
		t.Errorf("%d tries of a write failed", n)
	}

	err = f.nodes[0].admin.Events(ctx, admin.EventFilter{Since: before.Index, Resume: true, Types: []string{"member", "leader", "loss"}},
		func(e admin.Event) error {
			t.Errorf("meanwhile: %s", e.Text)

			return nil
		})
	if err != nil {
		t.Error(err)
	}

	f.add(nodeSpec{Release: newRelease}) // with the old one
	late := f.nodes[len(f.nodes)-1]
	f.until(ctx, "the node with the old cookie says so", func() error {
		for line := range strings.Lines(late.Log()) {
			if strings.Contains(line, "not joined yet") && strings.Contains(line, "cookie mismatch") &&
				strings.Contains(line, "use the same cookie on both nodes") {
				return nil
			}
		}

		return errors.New("it does not")
	})
	late.kill()

	l.close()
	wantKept(t, l.check(ctx, ""))
}

// copy writes a cookie to another file, as an operator does.
func (f *fixture) copy(from, to string) {
	f.t.Helper()

	b, err := os.ReadFile(from)
	if err == nil {
		err = os.WriteFile(to, b, 0o600)
	}

	if err != nil {
		f.t.Fatal(err)
	}
}
