package httpapi_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/internal/httpapi/apitest"
)

// client returns a client of h.
func client(t *testing.T, h http.Handler, token string) *admin.Client {
	t.Helper()

	srv := httptest.NewServer(h)
	t.Cleanup(srv.Close)

	c, err := admin.NewClient(admin.ClientConfig{Addr: srv.URL, Token: token})
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(c.Close)

	return c
}

func TestClientReads(t *testing.T) {
	t.Parallel()

	v := admin.BuildVersion()
	want := apitest.Example(noon())
	c := client(t, httpapi.Admin(example(), httpapi.Options{Token: "t", Version: v}), "t")
	ctx := t.Context()

	status, err := c.Status(ctx)
	wantStatus := want.Status
	wantStatus.Rollout = &want.Rollouts[0].RolloutSummary
	same(t, "Status", status, wantStatus, err)

	members, err := c.Members(ctx)
	same(t, "Members", members, want.Members, err)

	owners, err := c.Owners(ctx, admin.OwnerFilter{})
	same(t, "Owners", owners, want.Owners, err)

	owners, err = c.Owners(ctx, admin.OwnerFilter{
		Shards: []segue.ShardID{4, 6}, Node: apitest.Name(1), Release: "1.0.0", State: admin.ShardHeld,
	})
	same(t, "Owners", owners, want.Owners[4:5], err)

	want.Rollouts[1].Ledger.Held = []admin.Held{}
	rollouts, err := c.Rollouts(ctx)
	same(t, "Rollouts", rollouts, want.Rollouts, err)

	rollout, err := c.Rollout(ctx, 0)
	same(t, "Rollout(0)", rollout, want.Rollouts[0], err)

	rollout, err = c.Rollout(ctx, 1)
	same(t, "Rollout(1)", rollout, want.Rollouts[1], err)

	losses, err := c.Losses(ctx)
	same(t, "Losses", losses, want.Losses, err)

	quarantined, err := c.Quarantined(ctx)
	same(t, "Quarantined", quarantined, want.Quarantined, err)

	version, err := c.Version(ctx)
	same(t, "Version", version, v, err)
}

func same(t *testing.T, what string, got, want any, err error) {
	t.Helper()

	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("%s: %v (-want +got):\n%s", what, err, diff)
	}
}

func TestClientChanges(t *testing.T) {
	t.Parallel()

	b := example()
	c := client(t, httpapi.Admin(b, httpapi.Options{}), "")
	ctx := t.Context()

	aborted, err := c.AbortRollout(ctx, 2, admin.AbortRequest{Reason: "slow", Actor: "bob"})
	if err != nil || aborted.Phase != admin.Aborting || !aborted.Aborted {
		t.Errorf("AbortRollout(2) = %+v, %v", aborted, err)
	}

	b.Edit(func(c *apitest.Cluster) { c.Rollouts[0].Phase = admin.RolledBack })

	undo, err := c.UndoRollout(ctx, admin.UndoRequest{RequestID: "u"})
	if err != nil || undo.Revision != 3 || undo.Undoes != 1 {
		t.Errorf("UndoRollout() = %+v, %v", undo, err)
	}

	b.Edit(func(c *apitest.Cluster) { c.Rollouts[0].Phase = admin.Completed })

	for range 2 { // the second is the same request
		ro, err := c.StartRollout(ctx, admin.StartRequest{To: "1.0.1", RequestID: "s"})
		if err != nil || ro.Revision != 4 {
			t.Errorf("StartRollout() = %+v, %v", ro, err)
		}
	}

	m, err := c.Drain(ctx, apitest.Name(0))
	if err != nil || !m.Draining {
		t.Errorf("Drain() = %+v, %v", m, err)
	}

	m, err = c.Undrain(ctx, apitest.Node(0).String())
	if err != nil || m.Draining {
		t.Errorf("Undrain() = %+v, %v", m, err)
	}

	if _, err := c.Drain(ctx, "a/b%2F"); !errors.Is(err, segue.ErrNotFound) || !strings.Contains(err.Error(), `"a/b%2F"`) {
		t.Errorf("Drain of a strange name = %v, want ErrNotFound", err)
	}
}

func TestClientErrors(t *testing.T) {
	t.Parallel()

	b := example()
	c := client(t, httpapi.Admin(b, httpapi.Options{}), "")

	for cond := range codes() {
		b.Fail(fmt.Errorf("node a: %w", cond))

		_, err := c.StartRollout(t.Context(), admin.StartRequest{To: "2"})
		if !errors.Is(err, cond) || err.Error() != "node a: "+cond.Error() {
			t.Errorf("StartRollout() = %v, want %v", err, cond)
		}
	}

	private := client(t, httpapi.Admin(b, httpapi.Options{Token: "t"}), "wrong")
	if _, err := private.Status(t.Context()); !errors.Is(err, admin.ErrUnauthorized) {
		t.Errorf("Status() with a wrong token = %v, want ErrUnauthorized", err)
	}
}

// A node of a former version knows fewer paths and fields than its client.
func TestClientOfFormerVersion(t *testing.T) {
	t.Parallel()

	for _, path := range []string{"/v1/former", "/v1/rollouts/current/abort"} { // what it knows, the latter without "to"
		handler := httpapi.Admin(example(), httpapi.Options{})
		c := client(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			r.URL.Path = path
			handler.ServeHTTP(w, r)
		}), "")

		_, err := c.StartRollout(t.Context(), admin.StartRequest{To: "2"})

		p, ok := errors.AsType[*admin.ProblemError](err)
		if !ok || !strings.Contains(err.Error(), "runs an older version of Segue") || !strings.Contains(p.Problem.Next, "newer release") {
			t.Errorf("StartRollout() at a node that takes it for %s = %v, want one about its version", path, err)
		}
	}
}

func TestClientStrangeServers(t *testing.T) {
	t.Parallel()

	for name, h := range map[string]http.HandlerFunc{
		"text":     func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("hello")) },
		"redirect": func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/login", http.StatusFound) },
		"broken":   func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Content-Type", "application/json") },
		"problem":  func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Content-Type", admin.ProblemType) },
		"hang up":  func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	} {
		if _, err := client(t, h, "").Status(t.Context()); !errors.Is(err, admin.ErrUnreachable) {
			t.Errorf("Status() of a server that answers with %s = %v, want ErrUnreachable", name, err)
		}
	}

	c, err := admin.NewClient(admin.ClientConfig{Addr: "127.0.0.1:1"})
	if err != nil {
		t.Fatal(err)
	}

	if _, err := c.Status(t.Context()); !errors.Is(err, admin.ErrUnreachable) || !strings.Contains(err.Error(), "127.0.0.1:1") {
		t.Errorf("Status() of nobody = %v, want ErrUnreachable", err)
	}

	slow := client(t, httpapi.Gateway(stuck{}, httpapi.Options{}), "")

	ctx, cancel := context.WithTimeout(t.Context(), time.Nanosecond)
	defer cancel()

	if _, err := slow.Status(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Status() after the deadline = %v, want DeadlineExceeded", err)
	}
}

func TestClientUnix(t *testing.T) {
	t.Parallel()

	addr := "unix://" + filepath.Join(t.TempDir(), "a.sock")

	ln, err := httpapi.Listen(t.Context(), addr)
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)

	go func() {
		done <- httpapi.Serve(ctx, ln, httpapi.ServeConfig{Handler: httpapi.Admin(example(), httpapi.Options{})})
	}()

	c, err := admin.NewClient(admin.ClientConfig{Addr: addr})
	if err != nil {
		t.Fatal(err)
	}

	if s, err := c.Status(t.Context()); err != nil || s.Cluster != "donation-prod" {
		t.Errorf("Status() = %+v, %v", s, err)
	}

	c.Close()
	cancel()

	if err := <-done; err != nil {
		t.Errorf("Serve() = %v, want nil", err)
	}
}

func TestNewClientRefuses(t *testing.T) {
	t.Parallel()

	for _, addr := range []string{"", "ftp://x", "http://", "http://x?y", "http://user:pw@x", "http://a b"} {
		if _, err := admin.NewClient(admin.ClientConfig{Addr: addr}); err == nil {
			t.Errorf("NewClient(%q) accepts it", addr)
		}
	}
}

// Every key that a process may have arrives as it is, though servers clean paths.
func TestKeysInPaths(t *testing.T) {
	t.Parallel()

	c := client(t, httpapi.Admin(example(), httpapi.Options{}), "")

	gateway := httptest.NewServer(httpapi.Gateway(&echo{}, httpapi.Options{}))
	defer gateway.Close()

	for _, key := range []string{".", "..", "...", "/", "//", "/a/", "a//b", "a/../b", "../a", "./", "%2E%2E", "%2F", "a b+c?d#e;f", "é"} {
		to := segue.Address{Kind: "campaign", Key: key}

		if p, err := c.Place(t.Context(), to); err != nil || p.Process != to.String() {
			t.Errorf("Place(%q) = %q, %v", to, p.Process, err)
		}

		if got, err := c.Capture(t.Context(), to); err != nil || got.Kind != to.Kind {
			t.Errorf("Capture(%q) = %+v, %v", to, got, err)
		}

		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, gateway.URL+httpapi.CallPath(to, "total"), http.NoBody)
		if err != nil {
			t.Fatal(err)
		}

		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}

		var got []string
		err = errors.Join(json.NewDecoder(resp.Body).Decode(&got), resp.Body.Close())

		if err != nil || len(got) == 0 || got[0] != to.String() {
			t.Errorf("a call of %q reaches %q, %v", to, got, err)
		}
	}
}
