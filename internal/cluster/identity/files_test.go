package identity_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/identity"
)

// The files alone record a rotation's progress: after a restart, the node uses and accepts the same keys as
// before.
func TestCookieFiles(t *testing.T) {
	t.Parallel()

	path := filepath.Join(t.TempDir(), "cookie")
	files := identity.NewCookieFiles(path, "shop", identity.RequireStrong)

	keyOf := func(path string) string {
		t.Helper()

		c, err := identity.WriteCookieFile(path)
		if err != nil {
			t.Fatal(err)
		}

		k, err := identity.Derive(c, "shop")
		if err != nil {
			t.Fatal(err)
		}

		return k.ID()
	}

	check := func(what string, want ...string) {
		t.Helper()

		var got []string

		keys, err := identity.NewCookieFiles(path, "shop", identity.RequireStrong).Load()
		for _, k := range keys {
			got = append(got, k.ID())
		}

		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: Load() = %v, %v, want %v", what, got, err, want)
		}
	}

	if _, err := files.Load(); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Load() without a cookie = %v, want %v", err, fs.ErrNotExist)
	}

	old := keyOf(path)
	check("at rest", old)

	if err := errors.Join(files.Adopt(), files.Forget()); err != nil {
		t.Errorf("without a new cookie: %v", err)
	}

	next := keyOf(path + identity.NextSuffix)
	check("the new one was placed", old, next)

	for range 2 {
		if err := files.Adopt(); err != nil {
			t.Errorf("Adopt() = %v", err)
		}

		check("the new one is used", next, old)
	}

	if k, err := files.Current(); err != nil || k.ID() != next {
		t.Errorf("Current() = %v, %v, want %s", k, err, next)
	}

	if _, err := files.Next(); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Next() = %v, want %v", err, fs.ErrNotExist)
	}

	for range 2 {
		if err := files.Forget(); err != nil {
			t.Errorf("Forget() = %v", err)
		}

		check("the old one is gone", next)
	}

	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the cookie has %v, %v", info, err)
	}
}

// The current keys also apply to existing connections.
func TestRing(t *testing.T) {
	t.Parallel()

	var pair [2]*identity.Keys

	for i := range pair {
		c, err := identity.ParseCookie(identity.GenerateCookie(), identity.RequireStrong)
		if err != nil {
			t.Fatal(err)
		}

		pair[i] = mustDerive(t, c, "shop")
	}

	a, b := pair[0], pair[1]

	ring, err := identity.NewRing(segue.NewNodeID(), a)
	if err != nil {
		t.Fatal(err)
	}

	peer := newIdentity(t, a, segue.NewNodeID())

	_, made := connect(t, peer.Server("p"), ring.Client(peer.Node(), "p"))
	if made.err != nil {
		t.Fatal(made.err)
	}

	for _, tt := range []struct {
		keys []*identity.Keys
		ok   bool
	}{{[]*identity.Keys{a, b}, true}, {[]*identity.Keys{b, a}, true}, {[]*identity.Keys{b}, false}} {
		if err := ring.Set(tt.keys...); err != nil {
			t.Fatal(err)
		}

		if got, err := ring.Peer(made.state); (err == nil && got == peer.Node()) != tt.ok || (!tt.ok && !errors.Is(err, identity.ErrCookieMismatch)) {
			t.Errorf("with %v: Peer() = %v, %v, want ok %v", tt.keys, got, err, tt.ok)
		}
	}
}
