package gates

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/rollout/gate"
)

// plainSealer stands in for the cluster's encryption.
type plainSealer struct{}

func (plainSealer) Seal(secret []byte, _ string) ([]byte, error) {
	return append([]byte{0}, secret...), nil
}

func (plainSealer) Unseal(b []byte, _ string) ([]byte, error) { return bytes.Clone(b[1:]), nil }

func vector(values ...string) string {
	for i, v := range values {
		values[i] = `{"metric":{},"value":[1,"` + v + `"]}`
	}

	return `{"status":"success","data":{"resultType":"vector","result":[` + strings.Join(values, ",") + `]}}`
}

func TestProbe(t *testing.T) {
	t.Parallel()

	const query, check = "/api/v1/query?query=a / b < bool 1&token=s3cret", "/health?token=s3cret"

	padded := func(n int) string { return vector("0") + strings.Repeat(" ", n) }

	for name, tt := range map[string]struct {
		path   string
		status int
		body   string
		want   gate.Verdict
		says   string
	}{
		"true":                   {query, 200, vector("1", "0.5"), gate.Pass, "is true"},
		"false":                  {query, 200, vector("NaN", "0"), gate.Fail, "returned 0"},
		"false over 1 MiB":       {query, 200, padded(1 << 20), gate.Fail, "returned 0"},
		"too large":              {query, 200, padded(maxCheck), gate.NoData, "exceeds 16 MiB"},
		"NaN":                    {query, 200, vector("1", "NaN"), gate.NoData, "NaN"},
		"empty":                  {query, 200, vector(), gate.NoData, "no series"},
		"unavailable":            {query, 503, "s3cret", gate.NoData, "503 Service Unavailable"},
		"bad query":              {query, 400, `{"status":"error","errorType":"bad_data","error":"parse error"}`, gate.NoData, "parse error"},
		"login in place":         {query, 200, "<html>s3cret", gate.NoData, "not a Prometheus"},
		"login by redirect":      {query, 302, "<html>", gate.NoData, "probably a login"},
		"check":                  {check, 204, "", gate.Pass, "succeeds"},
		"failing check":          {check, 503, "", gate.Fail, "returned 503"},
		"denied check":           {check, 401, "", gate.NoData, "access denied"},
		"throttled check":        {check, 429, "", gate.NoData, "429"},
		"moved check":            {check, 302, "ok", gate.Pass, "succeeds"},
		"check behind a login":   {check, 302, "<html>", gate.NoData, "probably a login"},
		"query behind a proxy":   {check, 200, padded(1 << 20), gate.Fail, "returned 0"},
		"huge query via a proxy": {check, 200, padded(maxCheck), gate.NoData, "exceeds"},
		"connection closed":      {check, 0, "", gate.NoData, "request failed"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				switch _, password, _ := r.BasicAuth(); {
				case r.URL.Path == "/elsewhere" && r.Referer() == "":
				case password != "s3cret" || r.URL.Query().Get("token") != "s3cret":
					t.Errorf("unexpected request %s with %v", r.URL, r.Header)
				case tt.status == 0:
					panic(http.ErrAbortHandler)
				case tt.status == http.StatusFound:
					http.Redirect(w, r, "/elsewhere", tt.status)

					return
				default:
					w.WriteHeader(tt.status)
				}

				fmt.Fprint(w, tt.body)
			}))
			defer s.Close()

			p := &prober{sealer: plainSealer{}, timeout: time.Hour} // 16 MiB take long under the race detector

			g, err := p.protect(strings.Replace(s.URL, "//", "//alice:s3cret@", 1) + tt.path)
			if err != nil {
				t.Fatal(err)
			}

			got, why, err := p.probe(t.Context(), g)
			if all := fmt.Sprint(g.Check(), why, err); got != tt.want || !strings.Contains(all, tt.says) || strings.Contains(all, "s3cret") {
				t.Errorf("got %s, %q, %v, want %s, %q", got, why, err, tt.want, tt.says)
			}

			// Only a gate that passes or lacks data lets the rollout start.
			refused := err != nil || got == gate.Fail

			_, warnings, err := p.prepare(t.Context(), []string{"errors", g.String()})
			if errors.Is(err, segue.ErrRefused) != refused || (len(warnings) == 1) != (!refused && got == gate.NoData) {
				t.Errorf("prepare: %q, %v", warnings, err)
			}
		})
	}
}

func TestSealRoundTrip(t *testing.T) {
	t.Parallel()

	for _, target := range []string{"http://h/", "http://u:p@h/xxxxx?a=xxxxx&query=xxxxx y&bare&z=1#f", "https://t@h?k=" + strings.Repeat("v", 300)} {
		text, _ := seal(plainSealer{}, target, false)
		g, _ := gate.Parse(text)

		if got, _, err := unseal(plainSealer{}, g); got != target || g.Ciphertext() == nil {
			t.Errorf("%q came back as %q, %v", target, got, err)
		}
	}

	_, err := (&prober{sealer: plainSealer{}}).protect("https://h?k=" + strings.Repeat("s3cret", 80))
	if !errors.Is(err, segue.ErrBadRequest) || !strings.Contains(err.Error(), "gate-credentials-file") || strings.Contains(err.Error(), "s3cret") {
		t.Errorf("a URL that is too long: %v", err)
	}
}

// Raft logs hold gates in this form, so it must stay readable.
func TestSealedFormat(t *testing.T) {
	t.Parallel()

	const target, stored = "https://u:p@h/?k=v", "sealed:AAEIA3U6cAYBdg https://xxxxx@h/?k=xxxxx"

	if got, err := seal(plainSealer{}, target, true); got != stored {
		t.Errorf("seal() = %q, %v, want %q", got, err, stored)
	}
}

func TestCredentialsFile(t *testing.T) {
	t.Parallel()

	var seen string

	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		seen = r.Header.Get("Authorization") + r.Header.Get("X-Key")
		if r.URL.Path == "/a/away" {
			http.Redirect(w, r, "/other", http.StatusFound)
		}
	}))
	defer s.Close()

	p := &prober{sealer: plainSealer{}, credentialsFile: filepath.Join(t.TempDir(), "credentials")}
	os.WriteFile(p.credentialsFile, fmt.Appendf(nil,
		"\ufeff# comment\r\n%[1]s/a  Bearer t1 \r\n\n%[1]s/b/\tbasic u:p w\n%[1]s/c header X-Key: k\nhttps://%[2]s bearer tls\n", s.URL, s.Listener.Addr()), 0o600)

	for path, want := range map[string]string{
		"/a": "Bearer t1", "/a/x": "Bearer t1", "/b": "Basic dTpwIHc=", "/c": "k", "/ab": "", "/a/../z": "", "/a/away": "",
	} {
		stored, _, err := p.prepare(t.Context(), []string{s.URL + path})
		if err != nil || seen != want || (want != "" && stored[0] == s.URL+path) {
			t.Errorf("%s received %q and is stored as %q, %v; want %q", path, seen, stored, err, want)
		}
	}

	for _, line := range []string{"s3cret", "httpss://h bearer s3cret"} {
		os.WriteFile(p.credentialsFile, []byte("\n"+line+"\n"), 0o600)

		if _, _, err := p.prepare(t.Context(), []string{s.URL}); err == nil || !strings.Contains(err.Error(), "line 2") || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("a file with the line %q: %v", line, err)
		}
	}
}

func TestRedactRolloutOfFirstRelease(t *testing.T) {
	t.Parallel()

	const url = "https://u:s3cret@h/q?query=a b&token=s3cret"

	gates, message := Redact(&ownership.Rollout{Gates: []string{url}, Message: url + " answers 400"})
	if want := "https://xxxxx@h/q?query=a b&token=xxxxx"; gates[0] != want || message != want+" answers 400" {
		t.Errorf("got %q, %q", gates, message)
	}
}
