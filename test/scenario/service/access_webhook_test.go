//go:build scenarios

package service_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

// A receiver is a webhook on loopback. Simulated time stands still while a request to it is open.
type receiver struct {
	url, tokenFile string
	status         atomic.Int64

	mu       sync.Mutex
	bodies   []string // of all requests
	accepted []admin.Notification
}

func newReceiver(t *testing.T) *receiver {
	t.Helper()

	r := &receiver{tokenFile: filepath.Join(t.TempDir(), "token")}
	r.status.Store(http.StatusOK)

	if err := os.WriteFile(r.tokenFile, []byte("s3cret-hook\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		var n admin.Notification

		body, _ := io.ReadAll(req.Body)
		if json.Unmarshal(body, &n) != nil || req.Header.Get("Idempotency-Key") != n.Key || req.Header.Get("Authorization") != "Bearer s3cret-hook" {
			t.Errorf("request %s with %v", body, req.Header)
		}

		r.mu.Lock()
		defer r.mu.Unlock()

		status := int(r.status.Load())
		r.bodies = append(r.bodies, string(body))
		if status == http.StatusOK {
			r.accepted = append(r.accepted, n)
		}

		http.Error(w, req.URL.Path, status)
	}))
	t.Cleanup(server.Close)

	r.url = server.URL + "/s3cret-path"

	return r
}

func (r *receiver) config(release string) node.Config {
	cfg := config(release)
	cfg.Webhook, cfg.WebhookTokenFile = r.url, r.tokenFile

	return cfg
}

func (r *receiver) received() (bodies []string, accepted []admin.Notification) {
	r.mu.Lock()
	defer r.mu.Unlock()

	return slices.Clone(r.bodies), slices.Clone(r.accepted)
}

// await returns the accepted notifications once there are count, and checks that no more follow.
func (r *receiver) await(t *testing.T, c *seguetest.Cluster, count int) []admin.Notification {
	t.Helper()

	c.Eventually(func() error {
		if _, accepted := r.received(); len(accepted) < count {
			return fmt.Errorf("accepted only %+v", accepted)
		}

		return nil
	})
	c.Advance(5 * time.Second)

	_, accepted := r.received()
	if len(accepted) != count {
		t.Fatalf("accepted %+v, want %d", accepted, count)
	}

	return accepted
}

// Only the new release has the webhook, and its nodes do not lead.
func TestWebhookReportsARollbackAndAFailedHook(t *testing.T) {
	t.Parallel()

	r := newReceiver(t)

	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		old := c.Start(config("1.0.0"))
		fillMemos(t, old, "cart", 8)

		next := r.config("1.1.0")
		next.RolloutHooks.AfterRollback.Func = func(context.Context, admin.HookCall) error {
			return errors.New("postgres://app:s3cret@db/app\nis down")
		}

		c.Start(next)
		c.Start(next)

		ro, err := old.Admin().StartRollout(t.Context(), admin.StartRequest{To: "1.1.0", StageMS: admin.StageHold})
		if err == nil {
			_, err = old.Admin().AbortRollout(t.Context(), ro.Revision, admin.AbortRequest{Reason: "wrong prices"})
		}

		if err != nil {
			t.Fatal(err)
		}

		got := r.await(t, c, 2)
		if n := got[0]; n.Type != "rollback" || n.Rollout != 1 || n.Cluster != "test" || !strings.Contains(n.Text, "wrong prices") {
			t.Errorf("first notification = %+v", n)
		}

		if n := got[1]; n.Type != "hook_failed" || n.Key == got[0].Key || !strings.Contains(n.Text, "after_rollback of release 1.1.0") ||
			!strings.Contains(n.Text, "postgres://xxxxx@db/app is down") {
			t.Errorf("second notification = %+v", n)
		}
	})
}

func TestWebhookReportsAnUndoAfterARefusedNotification(t *testing.T) {
	t.Parallel()

	r := newReceiver(t)

	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		old := c.Start(r.config("1.0.0"))
		c.Start(r.config("1.1.0"))

		for _, status := range []int64{http.StatusNotFound, http.StatusOK} {
			r.status.Store(status)
			c.Rollout("1.1.0")
			c.Undo()
			c.Advance(5 * time.Second)
		}

		got := r.await(t, c, 1)
		if bodies, _ := r.received(); len(bodies) != 2 || got[0].Type != "rollback" || got[0].Rollout != 4 {
			t.Errorf("requests = %q", bodies)
		}

		if log := old.Logs(); !strings.Contains(log, "dropped a webhook notification") || strings.Contains(log, "s3cret") {
			t.Errorf("the log lacks the dropped notification, or has a secret:\n%s", log)
		}
	})
}

func TestWebhookReportsALossOnceAlthoughItsSenderStops(t *testing.T) {
	t.Parallel()

	r := newReceiver(t)
	r.status.Store(http.StatusServiceUnavailable)

	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Volatile(seguetest.New(t))
		cfg := r.config("1.0.0")
		cfg.Voters = 3
		cfg.BalanceAfter = time.Second
		cfg.FenceAfter = 6 * time.Second

		sender := c.Start(cfg)
		survivor, victim := c.Start(cfg), c.Start(cfg)
		c.Start(cfg)
		c.Advance(10 * time.Second)
		fillMemos(t, sender, "cart", 40)
		c.Advance(5 * time.Second)
		c.Kill(victim)

		c.Eventually(func() error {
			if bodies, _ := r.received(); len(bodies) < 2 {
				return errors.New("no retry yet")
			}

			return nil
		})

		if err := c.Stop(sender); err != nil {
			t.Fatal(err)
		}

		r.status.Store(http.StatusOK)

		n := r.await(t, c, 1)[0]

		losses, err := survivor.Admin().Losses(t.Context())
		if err != nil {
			t.Fatal(err)
		}

		var lost uint64
		for _, l := range losses {
			lost += l.Count
		}

		if n.Type != "loss" || n.Node != victim.Name().String() || n.Lost != lost || len(n.Shards) != len(losses) || len(losses) < 2 {
			t.Errorf("notification = %+v, losses = %+v", n, losses)
		}

		if bodies, _ := r.received(); len(slices.Compact(bodies)) != 1 {
			t.Errorf("the attempts differ: %q", bodies)
		}

		if log := sender.Logs(); !strings.Contains(log, "webhook request failed") || strings.Contains(log, "s3cret") {
			t.Errorf("the log lacks the failed attempt, or has a secret:\n%s", log)
		}
	})
}
