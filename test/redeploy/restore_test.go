//go:build e2e

package redeploy_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/fleet/fleettest"
)

// An unmirrored node is killed. Exactly its campaigns return from a backup, while the others take writes.
func TestLostProcessesAreRestored(t *testing.T) {
	t.Parallel()

	ds := openCampaigns(deploy(t, current.program(t, "1.0.0")), 120, "USD")
	all := ds.dollars

	var file bytes.Buffer
	if _, err := ds.admin().Backup(t.Context(), &file, nil); err != nil {
		t.Fatal(err)
	}

	for _, c := range all {
		fleettest.Must(t, ds.donate(c))
	}

	lost, others := ds.killOne()
	ds.dollars = others

	stop := ds.write()
	defer stop()

	if b, err := ds.admin().Backup(t.Context(), io.Discard, nil); err != nil || b.Processes != uint64(len(others)) || len(b.Losses) == 0 {
		t.Fatalf("backup after the loss = %+v, %v; want %d processes and the losses", b, err, len(others))
	}

	ds.awaitDollars()

	o := admin.RestoreOptions{Select: &admin.RestoreSelection{Only: admin.RestoreLost}}

	r, err := ds.admin().Restore(t.Context(), bytes.NewReader(file.Bytes()), int64(file.Len()), o, nil)
	fleettest.Must(t, err)

	var want []string

	for _, c := range lost {
		want = append(want, "campaign/"+c.key)
		c.acknowledged.Store(1)
	}

	if slices.Sort(want); !slices.Equal(r.Partial.Recreated.Processes, want) || r.Partial.Replaced.Count != 0 {
		t.Errorf("restore = %+v, want %q recreated", r.Partial, want)
	}

	ds.awaitDollars()
	stop()

	ds.dollars = all
	ds.audit()
}

// killOne sends SIGKILL to the oldest pod, and divides the campaigns by whether they answer once its
// shards have new owners.
func (ds *donors) killOne() (lost, others []*campaign) {
	ds.mu.Lock()
	victim := ds.serving[0]
	ds.serving = ds.serving[1:]
	ds.mu.Unlock()

	victim.Kill()

	for _, c := range ds.dollars {
		fleettest.Eventually(ds.t, c.key+" answers or is lost", func() error {
			switch err := ds.call(c, "total", "", "{}", nil); {
			case err == nil:
				others = append(others, c)
			case gone(err):
				lost = append(lost, c)
			default:
				return err
			}

			return nil
		})
	}

	if len(lost) == 0 || len(others) == 0 {
		ds.t.Fatalf("%d campaigns were lost and %d were not, want some of each", len(lost), len(others))
	}

	return lost, others
}

// A released node can neither stage a lost process nor tell whether one is lost.
func TestReleasedNodeRefusesAPartialRestore(t *testing.T) {
	t.Parallel()

	forEach(t, released(t)[1:], func(t *testing.T, b build) {
		t.Helper()

		old, next := b.program(t, "1.0.0"), current.program(t, "1.0.0")
		ds := openCampaigns(deploy(t, old), 5, "USD")
		added := ds.allocate(1)
		ds.start(next, added)

		var file bytes.Buffer
		if _, err := added[0].Admin.Backup(t.Context(), &file, nil); err != nil {
			t.Fatal(err)
		}

		for p, text := range map[*pod]string{added[0]: "upgrade or stop it first", ds.pods()[0]: "unknown query parameter"} {
			o := admin.RestoreOptions{Select: &admin.RestoreSelection{Kinds: []string{"campaign"}}}

			_, err := p.Admin.Restore(t.Context(), bytes.NewReader(file.Bytes()), int64(file.Len()), o, nil)
			if !errors.Is(err, segue.ErrRefused) && !errors.Is(err, segue.ErrBadRequest) || !strings.Contains(fmt.Sprint(err), text) {
				t.Errorf("restore through %s: %v, want a refusal with %q", p.Name, err, text)
			}
		}

		ds.audit()
	})
}
