package stored_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// fenceAfter is short enough for a copy to be written before [openedAfter].
const fenceAfter = 6 * time.Second

// startKeeperAndHost starts the only voter and the only owner of a cluster, with their data directories under root.
func startKeeperAndHost(c *testcluster.Cluster, root string, outage bool) (keeper, host *testcluster.Node) {
	keeper = c.Start(node.Config{Name: "keeper", Voters: 1, FenceAfter: fenceAfter, DataDir: filepath.Join(root, "keeper")})

	cfg := service(outage)
	cfg.Voters, cfg.FenceAfter = 1, fenceAfter
	cfg.DataDir = filepath.Join(root, "host")

	return keeper, c.Start(cfg)
}

// writeRetained archives the data directories of a cluster whose owner was fenced, and so has retained its memory.
func writeRetained(t *testing.T, c *testcluster.Cluster, path string) {
	t.Helper()

	root := t.TempDir()
	keeper, host := startKeeperAndHost(c, root, true)
	populate(t, c, host)

	c.Partition(host)
	c.Advance(fenceAfter + time.Second)
	c.Heal()

	if err := c.WaitExit(host); !errors.Is(err, segue.ErrFenced) {
		t.Fatalf("the owner exits with %v, want %v", err, segue.ErrFenced)
	}

	c.MustStop(keeper)
	pack(t, root, path)
}

// openRetained follows the runbook: it restarts the nodes, fetches the copy, restores it and accepts the losses.
func openRetained(t *testing.T, c *testcluster.Cluster, path string) *testcluster.Node {
	t.Helper()

	_, host := startKeeperAndHost(c, unpack(t, path), false)
	c.Advance(5 * time.Second) // a copy must outlast the sweeps that run every second

	all, err := host.Admin().Copies(t.Context())
	if err != nil || len(all.Copies) != 1 {
		t.Fatalf("copies = %+v, %v; want one", all, err)
	}

	fetched := filepath.Join(t.TempDir(), "copy.segue")
	_, err = host.Admin().FetchCopy(t.Context(), all.Copies[0].ID, fetched)
	fleettest.Must(t, err)

	file, err := os.ReadFile(fetched)
	fleettest.Must(t, err)

	lost := admin.RestoreOptions{Select: &admin.RestoreSelection{Only: admin.RestoreLost}}
	_, err = host.Admin().Restore(t.Context(), bytes.NewReader(file), int64(len(file)), lost, nil)
	fleettest.Must(t, err)

	losses, err := host.Admin().Losses(t.Context())
	if err != nil || len(losses) == 0 {
		t.Fatalf("losses = %+v, %v; want those of the fenced owner", losses, err)
	}

	_, err = host.Admin().AcceptLosses(t.Context(), admin.AcceptRequest{All: true, Seen: losses[0].Index})
	fleettest.Must(t, err)

	// The copy lacks the vault, which never started, so the messages to it return as dead letters.
	_, err = host.Admin().ResolveDeadLetters(t.Context(), admin.RetryDeadLetters, admin.DeadLetterRequest{Process: "account/payer", All: true})
	fleettest.Must(t, err)

	return host
}

// openRetainedAsBackup restores the retained file itself into a new cluster.
func openRetainedAsBackup(t *testing.T, c *testcluster.Cluster, path string) *testcluster.Node {
	t.Helper()

	files, err := filepath.Glob(filepath.Join(unpack(t, path), "host", "*.retained"))
	if err != nil || len(files) != 1 {
		t.Fatalf("the retained files are %q, %v; want one", files, err)
	}

	return openBackup(t, c, files[0])
}

func checkRetained(t *testing.T, path string) {
	t.Helper()

	opener(openRetainedAsBackup).check(t, path)

	synctest.Test(t, func(t *testing.T) {
		c := testcluster.New(t, testcluster.Config{})
		c.Advance(openedAfter)

		n := openRetained(t, c, path)
		verify(t, c, n)

		losses, err := n.Admin().Losses(t.Context())
		if err != nil || slices.ContainsFunc(losses, func(l admin.Loss) bool { return l.Accepted == 0 }) {
			t.Errorf("losses = %+v, %v; want only the accepted ones", losses, err)
		}
	})
}
