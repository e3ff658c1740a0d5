package datadir_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/segue-cluster/segue/node/internal/datadir"
)

func must(t *testing.T, err error) {
	t.Helper()

	if err != nil {
		t.Fatal(err)
	}
}

func user(host string) datadir.User {
	return datadir.User{Host: host, CookieFile: "/etc/cookie", Keys: []string{"key"}}
}

// find requires that a user gets the directory with a number.
func find(t *testing.T, parent string, u datadir.User, want string) *datadir.Dir {
	t.Helper()

	d, err := datadir.Find(parent, u)
	must(t, err)

	if got := filepath.Base(d.Path); got != want {
		t.Fatalf("%+v got directory %s, want %s", u, got, want)
	}

	return d
}

// crashed returns a parent with the directories of members that have crashed, in the order of their starts.
func crashed(t *testing.T, hosts ...string) string {
	t.Helper()

	parent, running := t.TempDir(), make([]*datadir.Dir, len(hosts))

	for i, host := range hosts {
		d := find(t, parent, user(host), fmt.Sprint(i+1))
		must(t, d.Occupy())
		must(t, os.Chtimes(filepath.Join(d.Path, "claim.json"), time.Time{}, time.Unix(int64(1000+i), 0)))
		running[i] = d
	}

	for _, d := range running {
		must(t, d.Close())
	}

	return parent
}

func TestNodesThatStartTogetherGetDifferentDirectories(t *testing.T) {
	t.Parallel()

	parent, paths := t.TempDir(), make([]string, 16)

	var starts sync.WaitGroup

	for i := range paths {
		starts.Go(func() {
			d, err := datadir.Find(parent, user(fmt.Sprint(i)))
			if err != nil {
				t.Error(err)

				return
			}

			paths[i] = d.Path

			t.Cleanup(func() { d.Close() })
		})
	}

	starts.Wait()

	if different := slices.Compact(slices.Sorted(slices.Values(paths))); len(different) != len(paths) {
		t.Errorf("the directories are %q", paths)
	}
}

func TestRestartsResumeState(t *testing.T) {
	t.Parallel()

	parent := crashed(t, "a", "b", "c")

	b := find(t, parent, user("b"), "2")
	defer find(t, parent, user("moved"), "3").Close()

	must(t, b.Vacate())
	must(t, b.Close())

	defer find(t, parent, user("b"), "1").Close()
	defer find(t, parent, user("new"), "2").Close()
	defer find(t, parent, user("newer"), "4").Close()
}

func TestInstallationsKeepTheirOwnState(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct {
		user    datadir.User
		want    string
		refusal string
	}{
		"rotated cookie": {datadir.User{CookieFile: "/etc/cookie", Keys: []string{"next"}}, "1", ""},
		"moved cookie":   {datadir.User{CookieFile: "/run/cookie", Keys: []string{"key"}}, "1", ""},
		"other cookie":   {datadir.User{Host: "a", CookieFile: "/etc/staging", Keys: []string{"other"}}, "2", "another cookie"},
		"variable":       {datadir.User{Host: "a", Keys: []string{"other"}}, "2", "another cookie"},
	} {
		d := find(t, crashed(t, "a"), tt.user, tt.want)

		for _, hasSeeds := range []bool{false, true} {
			if err := d.MayForm(hasSeeds); (err == nil) != (tt.refusal == "") || !strings.Contains(fmt.Sprint(err), tt.refusal) {
				t.Errorf("%s: MayForm(%t) = %v, want %q", name, hasSeeds, err, tt.refusal)
			}
		}

		must(t, d.Close())
	}
}

// A supervisor may start the next run while the last one is still closing its files.
func TestNoEmptyClusterFormsBesideARunningMember(t *testing.T) {
	t.Parallel()

	parent := crashed(t, "a")
	defer find(t, parent, user("a"), "1").Close()

	next := find(t, parent, user("a"), "2")
	defer next.Close()

	if err := next.MayForm(false); err == nil || !strings.Contains(err.Error(), "still running") {
		t.Errorf("without seeds, MayForm() = %v, want a refusal", err)
	}

	must(t, next.MayForm(true))
}

func TestDamagedClaimKeepsItsDirectory(t *testing.T) {
	t.Parallel()

	parent := crashed(t, "a", "b")
	left := find(t, parent, user("a"), "1")
	must(t, left.Vacate())
	must(t, left.Close())

	must(t, os.WriteFile(filepath.Join(parent, "2", "raft.db"), []byte("log"), 0o600))
	must(t, os.WriteFile(filepath.Join(parent, "2", "claim.json"), nil, 0o600))
	must(t, find(t, parent, user("a"), "2").Close())
}
