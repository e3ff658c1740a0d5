package gates

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEchoedCredentialsAreMasked(t *testing.T) {
	t.Parallel()

	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		user, password, _ := r.BasicAuth()
		echo := fmt.Sprintf("%s %q %s %s %s %s has expired",
			r.RequestURI, r.URL.Query().Get("key"), r.Header.Get("Authorization"), r.Header.Get("X-Key"), user, password)

		if r.URL.Query().Get("query") == "garbage" {
			conn, _, _ := http.NewResponseController(w).Hijack()
			fmt.Fprintf(conn, "HTTP/1.1 200 OK\r\n(%s\r\n\r\n", echo)
			conn.Close()

			return
		}

		json.NewEncoder(w).Encode(map[string]string{"status": "error", "errorType": "bad_data", "error": echo})
	}))
	defer s.Close()

	for _, tt := range []struct{ userinfo, query, line string }{
		{"", "query=up&key=s3cret", "bearer s3cret-token"},
		{"", "query=up&key=a%22s3cret%2B", "basic alice:s3cret"},
		{"", "query=up&key=s3c", "header X-Key s3cret value"},
		{"alice:s3cret%21@", "query=up", "header X-Other value"},
		{"", "query=garbage&key=s3cret", "bearer s3cret-token"},
	} {
		p := &prober{sealer: plainSealer{}, credentialsFile: filepath.Join(t.TempDir(), "credentials")}
		if err := os.WriteFile(p.credentialsFile, []byte(s.URL+" "+tt.line), 0o600); err != nil {
			t.Fatal(err)
		}

		g, err := p.protect(strings.Replace(s.URL, "//", "//"+tt.userinfo, 1) + "/api/v1/query?" + tt.query)
		if err != nil {
			t.Fatal(err)
		}

		const aliceInBase64 = "YWxpY2U6"

		_, _, err = p.probe(t.Context(), g)
		if text := fmt.Sprint(err); !strings.Contains(text, "has expired") || strings.Contains(text, "s3c") || strings.Contains(text, aliceInBase64) {
			t.Errorf("%+v: %s", tt, text)
		}
	}
}
