package archive

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/file/backupfile"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
)

func ids(files []File) (list []string) {
	for _, f := range files {
		list = append(list, f.ID)
	}

	return list
}

func TestOnlyItsOwnSeriesDisplacesABackup(t *testing.T) {
	now := time.Date(2026, 1, 9, 0, 0, 0, 0, time.UTC)
	r := retention{keep: 2, maxAge: 24 * time.Hour, now: now, rollouts: map[segue.Revision]rollout{5: {failed: true}, 6: {failed: true}, 7: {to: "another"}}}

	var files []File // newest first

	add := func(id, reason string, rollout segue.Revision) {
		age := time.Duration(len(files)) * time.Hour
		files = append(files, File{
			ID: id, Occasion: backupfile.Occasion{Reason: reason, Rollout: rollout}, Started: now.Add(-age), Incomplete: id[0] == 'l',
		})
	}

	for _, id := range []string{"lossy1", "lossy2", "lossy3", "hourly1", "hourly2", "hourly3"} {
		add(id, "schedule", 0)
	}

	for i, id := range []string{"failed1", "failed2", "failed3", "fix", "bad", "earlier"} {
		add(id, "rollout", segue.Revision(7-i))
	}

	files = append(files, File{ID: "old", Occasion: backupfile.Occasion{Reason: "restore"}, Started: now.Add(-25 * time.Hour)})

	if got, want := ids(r.displaced(files, &File{Occasion: backupfile.Occasion{Reason: "rollout", Rollout: 8}})), []string{"earlier", "bad"}; !slices.Equal(got, want) {
		t.Errorf("displaced = %q, want %q", got, want)
	}

	if got, want := strings.Join(ids(r.kept(files)), " "), "lossy1 lossy2 hourly1 hourly2 failed1 failed2 fix bad"; got != want {
		t.Errorf("kept = %q, want %q", got, want)
	}
}

func TestCopiesAreSpread(t *testing.T) {
	f := File{ID: "id", Bytes: 10}

	// A node is the letter of its machine, followed by * if it has the backup, by - if it drains, and by 0 if it has no room.
	for nodes, want := range map[string]string{
		"a* a b": "b", "a* a* b": "b", "a* b* c": "", "a* a a0": "a", "a*- b*- c d": "cd", "a*- b0 c0": "", "a*": "",
	} {
		var s survey

		for i, node := range strings.Fields(nodes) {
			h := holder{
				ownership.Member{Node: segue.NodeID{byte(i)}, Host: node[:1], Draining: strings.Contains(node, "-")}, Holdings{Keeps: true},
			}
			if !strings.Contains(node, "0") {
				h.Room = f.Bytes
			}

			if strings.Contains(node, "*") {
				h.Files = []File{f}
			}

			s.holders = append(s.holders, h)
		}

		var machines []string

		_, fetching := s.staying(&f, "")
		for _, h := range fetching {
			machines = append(machines, h.Host)
		}

		slices.Sort(machines)

		if got := strings.Join(machines, ""); got != want || s.awaited(&f) != (want == "cd") {
			t.Errorf("%s: the nodes on %q fetch it, want %q; awaited = %t", nodes, got, want, s.awaited(&f))
		}
	}
}

// smallVolume returns a directory on a volume of 100 KiB, of which other files take some.
func smallVolume(t *testing.T, others *int64) *directory {
	t.Helper()

	d := &directory{root: t.TempDir(), cluster: "cluster", log: slog.New(slog.DiscardHandler), scanning: make(chan struct{}, 1)}
	d.space = func(string) (free, total int64) {
		free = 100<<10 - *others

		entries, _ := os.ReadDir(d.path(""))
		for _, e := range entries {
			info, _ := e.Info()
			free -= info.Size()
		}

		return free, 100 << 10
	}

	return d
}

// write adds a backup of 15 KiB.
func write(t *testing.T, d *directory, id, reason string) error {
	t.Helper()

	files, _ := d.holdings()
	h := backupfile.Header{ID: id, ClusterID: d.cluster, Occasion: backupfile.Occasion{Reason: reason}, Started: time.Unix(int64(id[0]), 0)}
	f := describe(&h)

	out, err := d.create(t.Context(), id, new(retention).displaced(files, &f))
	if err != nil {
		t.Fatal(err)
	}
	defer out.close()

	w, err := backupfile.NewWriter(out, h)
	if err == nil {
		err = errors.Join(w.Add(backupfile.Process{Address: segue.Address{Kind: "a", Key: "b"}, Record: make([]byte, 15<<10)}), w.Close())
	}

	if err != nil {
		return err
	}

	return out.publish(&f)
}

func TestBackupsLeaveRoom(t *testing.T) {
	var others int64

	d := smallVolume(t, &others)
	want := func(want string) {
		t.Helper()

		files, _ := d.holdings()
		if entries, _ := os.ReadDir(d.path("")); strings.Join(ids(files), "") != want || len(entries) != len(want) {
			t.Fatalf("backups = %q in %v, want %q", ids(files), entries, want)
		}
	}

	if err := errors.Join(write(t, d, "a", "schedule"), write(t, d, "b", "rollout"), write(t, d, "c", "rollout"), write(t, d, "d", "rollout")); err != nil {
		t.Fatal(err)
	}

	want("acd")

	if err := write(t, d, "e", "schedule"); !errors.Is(err, segue.ErrStorage) {
		t.Errorf("a backup without room = %v, want a failure", err)
	}

	want("acd")

	others = 30 << 10
	k := &Keeper{Log: d.log, dir: d}
	k.relieve(t.Context())
	want("d")
}

func TestStalledDirectoryHoldsNothingUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stalled := make(chan struct{})
		defer close(stalled)

		d := &directory{root: t.TempDir(), space: func(string) (int64, int64) { <-stalled; return 1, 1 }}

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()

		out, err := d.create(ctx, "id", nil)
		if err != nil {
			t.Fatal(err)
		}
		defer out.close()

		if _, err := out.Write([]byte{0}); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("write = %v, want the end of its context", err)
		}
	})
}

func TestWireFormat(t *testing.T) {
	occasion := backupfile.Occasion{Reason: "rollout", Rollout: 3, To: "1.1.0"}
	f := File{
		ID: "id", Occasion: occasion, Releases: []string{"1.0.0"}, Started: time.Unix(1700000000, 0).UTC(),
		Processes: 2, Unread: 1, Bytes: 9, Incomplete: true, Partial: true,
	}

	wiretest.Message(t, "request", &Request{Read: &Read{ID: "id", Offset: 1, Pin: true}, Verify: "id", Take: &Order{
		Key: "key", Occasion: occasion, Scope: backupfile.Scope{Keys: []string{"a/1"}, Prefixes: []string{"a/2"}, Kinds: []string{"b"}},
	}})
	wiretest.Message(t, "response", &Response{
		Holdings: Holdings{Files: []File{f}, Keeps: true, Room: 5, Every: time.Hour, Keep: 5, MaxAge: time.Hour, Pinned: []string{"id"}}, Bytes: []byte{1},
		Progress: Progress{Copied: 1, Taken: "id", Failure: "why"},
	})
}
