package node

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/httpapi"
)

const strongCookie = "q3Vx8LmZ0bT7yKc2RfW9uHs5NdJ1eGa6PoXi4BvYtEw"

// configuredNode returns a node of [Main] that has its HTTP handlers, but does not run.
func configuredNode(t *testing.T, configure func(*Config), environ ...string) *Node {
	t.Helper()

	s := Service{App: "pages", Release: "1.0.0", Configure: func(c *Config) error {
		c.Volatile = true
		configure(c)

		return nil
	}}

	cfg, err := s.config([]string{"--bind=127.0.0.1:0", "--data=127.0.0.1:0", "--admin=127.0.0.1:0", "--gateway=127.0.0.1:0"}, environ)
	if err != nil {
		t.Fatal(err)
	}

	n, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { n.Close() })
	n.handlers()

	return n
}

func writeSecret(t *testing.T, dir, name, content string) string {
	t.Helper()

	file := filepath.Join(dir, name)
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}

	return file
}

func wantTokens(t *testing.T, guard *httpapi.Guard, valid map[string]bool) {
	t.Helper()

	for token, want := range valid {
		w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/missing", http.NoBody)
		r.Header.Set("Authorization", "Bearer "+token)
		guard.ServeHTTP(w, r)

		if (w.Code != http.StatusUnauthorized) != want {
			t.Errorf("the token %s gets status %d; want it valid: %t", token, w.Code, want)
		}
	}
}

func TestReloadKeepsTheProgramsTokens(t *testing.T) {
	t.Parallel()

	dir := t.TempDir()
	n := configuredNode(t, func(c *Config) {
		c.AdminToken, c.AdminReadToken = "own", "reader"
		c.GatewayKindTokens["added"] = []string{"page"}
		delete(c.GatewayKindTokens, "deleted")
	}, "SEGUE_COOKIE="+strongCookie, "SEGUE_ADMIN_TOKEN=replaced", "SEGUE_GATEWAY_TOKEN_FILE="+writeSecret(t, dir, "full", "first"),
		"SEGUE_GATEWAY_KIND_TOKENS_FILE="+writeSecret(t, dir, "kinds", "deleted page\nrevoked page"))

	writeSecret(t, dir, "kinds", "deleted page\nissued page")

	for _, full := range []string{"second", "added"} { // the latter is invalid: it would give a limited token all rights
		writeSecret(t, dir, "full", full)
		n.reload(t.Context())

		wantTokens(t, n.http.operators, map[string]bool{"own": true, "reader": true, "replaced": false})
		wantTokens(t, n.http.calls, map[string]bool{
			"first": false, "second": true, "added": true, "deleted": false, "revoked": false, "issued": true,
		})
	}
}

func TestReloadRevokesATokenThatTheProgramChanged(t *testing.T) {
	t.Parallel()

	dir := t.TempDir()
	n := configuredNode(t, func(c *Config) {
		for token := range c.GatewayKindTokens {
			c.GatewayKindTokens[token] = []string{"page"}
		}
	}, "SEGUE_COOKIE="+strongCookie, "SEGUE_GATEWAY_TOKEN=full",
		"SEGUE_GATEWAY_KIND_TOKENS_FILE="+writeSecret(t, dir, "kinds", "listed page,cart\nnarrowed page,cart\nrevoked cart"))

	writeSecret(t, dir, "kinds", "listed page,cart\nnarrowed cart")
	n.reload(t.Context())
	wantTokens(t, n.http.calls, map[string]bool{"listed": true, "narrowed": false, "revoked": false})
}

func TestReloadRevokesTheFilesTokenBesideTheProgramsOwn(t *testing.T) {
	t.Parallel()

	dir := t.TempDir()
	n := configuredNode(t, func(c *Config) {
		c.GatewayToken += "\nadded-token"
		c.AdminToken, c.AdminReadToken, _ = strings.Cut(c.AdminToken, "\n")
	}, "SEGUE_COOKIE="+strongCookie, "SEGUE_GATEWAY_TOKEN_FILE="+writeSecret(t, dir, "gateway", "leaked-token"),
		"SEGUE_ADMIN_TOKEN_FILE="+writeSecret(t, dir, "admin", "admin-token\nreader-token"))

	writeSecret(t, dir, "gateway", "issued-token")
	writeSecret(t, dir, "admin", "admin-token\nnext-reader-token")
	n.reload(t.Context())

	wantTokens(t, n.http.calls, map[string]bool{"leaked-token": false, "issued-token": true, "added-token": true})
	wantTokens(t, n.http.operators, map[string]bool{"admin-token": true, "next-reader-token": false})
}

func TestConfigureSuppliesSecrets(t *testing.T) {
	t.Parallel()

	supply := func(c *Config) { c.Cookie, c.AdminToken = strongCookie, "own" }

	for _, tt := range []struct {
		cookie, token string
		valid         bool
	}{{strongCookie, "own", true}, {"", "own", false}, {strongCookie, "", false}} {
		s := Service{App: "pages", Release: "1.0.0", Configure: func(c *Config) error {
			c.Cookie, c.AdminToken = tt.cookie, tt.token

			return nil
		}}

		if cfg, err := s.config([]string{"--admin=0.0.0.0:7950"}, nil); err != nil || (cfg.Validate() == nil) != tt.valid {
			t.Errorf("%+v: loading gives %v, and validation %v", tt, err, cfg.Validate())
		}
	}

	dir := t.TempDir()
	n := configuredNode(t, supply, "SEGUE_ADMIN_READ_TOKEN_FILE="+writeSecret(t, dir, "reader", "first"))

	writeSecret(t, dir, "reader", "second")
	n.reload(t.Context())
	wantTokens(t, n.http.operators, map[string]bool{"own": true, "first": false, "second": true})
}
