package stored_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue/admin"
	v100 "github.com/segue-cluster/segue/examples/donation/v1.0.0/service"
	v101 "github.com/segue-cluster/segue/examples/donation/v1.0.1/service"
	v200 "github.com/segue-cluster/segue/examples/donation/v2.0.0/service"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/internal/schema/lock"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

// This file has the tests that write nothing. The script write.sh leaves it out, so it may import packages that a release lacks.

func TestReleasesHaveDumps(t *testing.T) {
	t.Parallel()

	forEachReleased(t, postgresFile, postgresSince, func(*testing.T, string) {})
}

// Segue 0.1.0 wrote the password in a gate's URL to the Raft log. It stays hidden from operators.
func TestStoredGatePasswordIsMasked(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		c := reopen(t)
		root := unpack(t, filepath.Join("testdata", withoutZones, "gate-password.zip"))
		n := c.Start(journalNode(node.Config{Checkpoint: true}, root, "old", firstRelease))

		for _, page := range []string{"/v1/rollouts", "/v1/status", "/?rollout=1"} {
			r, err := n.Request(t.Context(), http.MethodGet, n.Addrs().Admin+page, "", "Authorization", "Bearer "+testcluster.AdminToken)
			if err != nil || r.Status != http.StatusOK || strings.Contains(r.Body+n.Log.String(), "s3cret") {
				t.Errorf("%s = %+v, %v; want it and the log without the password", page, r, err)
			}
		}

		if gates := awaitPhase(t, c, n, admin.RolledBack).Gates; len(gates) != 1 || !strings.HasPrefix(gates[0], "http://xxxxx@") {
			t.Errorf("the gates are %q, want the masked one", gates)
		}
	})
}

// Each release of the donation example starts with the state.lock that a released Segue froze for it, finds the fixtures
// unchanged, and reads the same campaign from those of every version.
func TestReleasedLocksOpen(t *testing.T) {
	t.Parallel()

	forEachReleased(t, "locks.zip", 1, func(t *testing.T, path string) {
		t.Helper()

		example := filepath.Join(unpack(t, path), "examples", "donation")

		for _, config := range []func([]string) (node.Config, error){v100.Config, v101.Config, v200.Config} {
			cfg, err := config([]string{"--cookie-file", "cookie"})
			fleettest.Must(t, err)

			cfg.StateLock = readLock(t, filepath.Join(example, "v"+cfg.Release))
			if err := cfg.Validate(); err != nil {
				t.Errorf("release %s refuses its lock: %v", cfg.Release, err)
			}

			if f, err := lock.Parse(cfg.StateLock); err != nil || f.String() != cfg.StateLock {
				t.Errorf("the lock of release %s changes when it is read and written: %v", cfg.Release, err)
			}

			checkFixtures(t, filepath.Join(example, "testdata", "campaign"), cfg)
		}
	})
}

// readLock returns the lock of a release of the example. In Segue 0.1.0 it had no package "service".
func readLock(t *testing.T, dir string) string {
	t.Helper()

	text, err := os.ReadFile(filepath.Join(dir, "service", lock.Name))
	if errors.Is(err, os.ErrNotExist) {
		text, err = os.ReadFile(filepath.Join(dir, lock.Name))
	}

	fleettest.Must(t, err)

	return string(text)
}

func checkFixtures(t *testing.T, dir string, cfg node.Config) {
	t.Helper()

	campaign := node.Schemas(cfg.Kinds...)[0]

	var first []byte

	for v := schema.Version(1); v <= campaign.Head(); v++ {
		stored, err := os.ReadFile(filepath.Join(dir, fmt.Sprint("v", v), "full.msgpack"))
		fleettest.Must(t, err)

		if !strings.Contains(cfg.StateLock, fmt.Sprintf("fixture %x full", sha256.Sum256(stored))) {
			t.Errorf("the lock of release %s lacks the fixture of version %d", cfg.Release, v)
		}

		state, err := campaign.DecodeFrom(nil, stored, v)
		fleettest.Must(t, err)

		got, err := campaign.EncodeAs(nil, state, 1)
		fleettest.Must(t, err)

		if v == 1 {
			first = stored
		}

		if !bytes.Equal(got, first) || !strings.Contains(fmt.Sprint(state), "A well for the village.") {
			t.Errorf("release %s reads the fixture of version %d as %+v", cfg.Release, v, state)
		}
	}
}
