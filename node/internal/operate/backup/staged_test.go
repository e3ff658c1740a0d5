package backup_test

import (
	"bytes"
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

const unfinishedRestore = "until a restore finishes"

// interruptRestore uploads all but the end of a backup, which leaves its processes staged.
func interruptRestore(t *testing.T, n *seguetest.Node, file []byte) {
	t.Helper()

	req, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+n.Addrs().Admin+"/v1/restores", bytes.NewReader(file[:len(file)-50]))
	req.Header.Set("Authorization", "Bearer seguetest")

	resp, err := n.HTTPClient().Do(req)
	if err != nil || resp.Body.Close() != nil || resp.StatusCode != http.StatusBadRequest || keys(t, n) == 0 {
		t.Fatalf("truncated upload = %v, %v; %d processes are staged", resp, err, keys(t, n))
	}
}

// wantReasons requires that every node has exactly these reasons, or is healthy without any.
func wantReasons(t *testing.T, c *seguetest.Cluster, want ...string) {
	t.Helper()

	health := admin.Healthy
	if len(want) > 0 {
		health = admin.Degraded
	}

	for _, n := range c.Nodes() {
		s, err := n.Admin().Status(t.Context())
		if err != nil || s.Health != health || len(s.Reasons) != len(want) {
			t.Fatalf("%s is %s: %q, %v; want %q", n.Name(), s.Health, s.Reasons, err, want)
		}

		for i, text := range want {
			if !strings.Contains(s.Reasons[i], text) {
				t.Errorf("%s has the reason %q, want %q", n.Name(), s.Reasons[i], text)
			}
		}
	}
}

func TestInterruptedRestoreDegradesTheStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := timedAccounts(t, 100)

		c := testcluster.Volatile(seguetest.New(t))
		first, second := c.Start(v1()), c.Start(v1())

		interruptRestore(t, first, file)
		wantReasons(t, c)
		c.Advance(7 * time.Second)
		wantReasons(t, c, unfinishedRestore)

		if err := c.Stop(first); err != nil { // staged processes move
			t.Fatal(err)
		}

		c.Advance(7 * time.Second)
		wantReasons(t, c, unfinishedRestore)

		mustRestore(t, second, file)
		c.Advance(2 * time.Second)
		wantReasons(t, c)
	})
}

func TestPassiveStagedProcessesDegradeTheStatusAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file, database := timedAccounts(t, 100), slowDatabase()

		c, cfg := testcluster.Volatile(seguetest.New(t)), v1()
		cfg.Durability = node.DurabilitySync
		cfg.Store = database.Open()
		cfg.PassivateAfter = time.Second
		n := c.Start(cfg)

		interruptRestore(t, n, file)
		c.Kill(n)

		cfg.Store = database.Open()
		n = c.Start(cfg)
		c.Advance(7 * time.Second)
		wantReasons(t, c, unfinishedRestore)

		mustRestore(t, n, file)
		c.Advance(2 * time.Second)
		wantReasons(t, c)
	})
}

func TestRefusedCallsDegradeTheStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := timedAccounts(t, 100)

		c := testcluster.Volatile(seguetest.New(t))
		owner, caller := c.Start(v1()), c.Start(v1())
		interruptRestore(t, owner, file)

		var staged string // the upload has not reached all accounts

		for key := range owner.Keys(t.Context(), "account", "") {
			staged = "account/" + key
		}

		for range 8 { // no single call waits long
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			_, err := node.Call[view](ctx, caller.Node, staged, get{})

			cancel()
			wantError(t, err, segue.ErrDeadline, "waits for a restore")
		}

		wantReasons(t, c, "to at least 1 process: "+staged+" waits for a restore", unfinishedRestore)

		mustRestore(t, owner, file)
		wantCents(t, caller, staged, 0)
		c.Advance(1500 * time.Millisecond)
		wantReasons(t, c)
	})
}
