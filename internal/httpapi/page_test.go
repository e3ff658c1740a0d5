package httpapi_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/httpapi"
)

func pages() map[string]http.Handler {
	say := func(text string) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, text) })
	}

	return map[string]http.Handler{"/": say("page"), "/looks/page.css": say("looks")}
}

// Pages have their paths, and nothing else changes.
func TestPages(t *testing.T) {
	t.Parallel()

	h := httpapi.Admin(example(), httpapi.Options{Pages: pages()})

	for _, tt := range []struct {
		method, path string
		status       int
		body         string
	}{
		{http.MethodGet, "/", 200, "page"},
		{http.MethodHead, "/", 200, "page"},
		{http.MethodGet, "/looks/page.css", 200, "looks"},
		{http.MethodPost, "/", 405, "method_not_allowed"},
		{http.MethodGet, "/looks/", 404, "no_such_path"},
		{http.MethodGet, "/looks/page.css/x", 404, "no_such_path"},
		{http.MethodGet, "/v1/nowhere", 404, "no_such_path"},
		{http.MethodGet, "/index.html", 404, "no_such_path"},
	} {
		if w := request(h, tt.method, tt.path, ""); w.Code != tt.status || !strings.Contains(w.Body.String(), tt.body) {
			t.Errorf("%s %s = %d %s, want %d %s", tt.method, tt.path, w.Code, w.Body, tt.status, tt.body)
		}
	}

	if w := request(httpapi.Admin(example(), httpapi.Options{}), http.MethodGet, "/", ""); w.Code != http.StatusNotFound {
		t.Errorf("GET / without pages = %d, want 404", w.Code)
	}
}

// A browser resends a password even in cross-site requests, so a password must grant only read access.
func TestPasswordOpensPagesOnly(t *testing.T) {
	t.Parallel()

	b := example()
	private := httpapi.Admin(b, httpapi.Options{Token: "s3cret", Pages: pages()})
	right := []string{"Authorization", "Basic YW5hOnMzY3JldA=="} // ana:s3cret

	for _, tt := range []struct {
		method, path string
		status       int
	}{
		{http.MethodGet, "/", 200},
		{http.MethodHead, "/", 200},
		{http.MethodGet, "/looks/page.css", 200},
		{http.MethodGet, "/v1/events", 200},
		{http.MethodPost, "/", 401},
		{http.MethodPost, "/v1/events", 401},
		{http.MethodGet, "/v1/status", 401},
		{http.MethodGet, "/v1/captures/campaign/odd", 401},
		{http.MethodPost, "/v1/rollouts", 401},
		{http.MethodPost, "/v1/rollouts/2/abort", 401},
		{http.MethodPost, "//v1/rollouts/2/abort", 401},
		{http.MethodGet, "/nowhere", 401},
	} {
		if w := request(private, tt.method, tt.path, "", right...); w.Code != tt.status {
			t.Errorf("%s %s with the password = %d %s, want %d", tt.method, tt.path, w.Code, w.Body, tt.status)
		}
	}

	if calls := b.Calls(); len(calls) > 0 {
		t.Errorf("the password changed something: %q", calls)
	}

	for _, headers := range [][]string{
		nil,
		{"Authorization", "Basic YW5hOg=="}, // ana:
		{"Authorization", "Basic YW5hOnMzY3JldDI="}, // ana:s3cret2
		{"Authorization", "Basic czNjcmV0OmFuYQ=="}, // s3cret:ana
		{"Authorization", "Basic s3cret"},
	} {
		w := request(private, http.MethodGet, "/", "", headers...)
		if got := w.Header().Get("WWW-Authenticate"); w.Code != http.StatusUnauthorized || !strings.HasPrefix(got, "Basic ") {
			t.Errorf("GET / with %q = %d, WWW-Authenticate %q, want 401 and Basic", headers, w.Code, got)
		}
	}

	for given, want := range map[string]string{"Basic YW5hOg==": "wrong password", "Bearer s3cret2": "the bearer token is wrong"} {
		if w := request(private, http.MethodGet, "/", "", "Authorization", given); !strings.Contains(w.Body.String(), want) {
			t.Errorf("GET / with %q says %s, want %q", given, w.Body, want)
		}
	}

	if w := request(private, http.MethodGet, "/", "", "Authorization", "Bearer s3cret"); w.Code != http.StatusOK {
		t.Errorf("GET / with the bearer token = %d, want 200", w.Code)
	}

	// Only a listener with pages speaks with browsers.
	for name, h := range map[string]http.Handler{
		"admin": httpapi.Admin(b, httpapi.Options{Token: "s3cret"}), "gateway": httpapi.Gateway(&echo{}, httpapi.Options{Token: "s3cret"}),
	} {
		for _, path := range []string{"/", "/v1/events"} {
			if w := request(h, http.MethodGet, path, "", right...); w.Code != http.StatusUnauthorized {
				t.Errorf("%s: GET %s with the password = %d, want 401", name, path, w.Code)
			}
		}
	}
}
