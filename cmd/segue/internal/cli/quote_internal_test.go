package cli

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/segue-cluster/segue/admin"
)

func TestKeysWithControlCharacters(t *testing.T) {
	t.Parallel()

	keys := []string{"c/\x1b[31mx", "c/a\nb", "c/it's plain", "c/\u009b\x7f\u202e"}

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		out := json.NewEncoder(w)
		w.Header().Set("Content-Type", "application/json")

		switch r.URL.Path {
		case "/v1/processes":
			w.Header().Set("Content-Type", "application/jsonl")

			for _, key := range keys {
				out.Encode(map[string]string{"process": key})
			}
		case "/v1/processes/quarantined":
			out.Encode([]admin.Process{{Process: keys[1], Reason: "\x1b[2J"}})
		default:
			out.Encode(admin.Place{Process: strings.TrimPrefix(r.URL.Path, "/v1/processes/")})
		}
	}))
	defer server.Close()

	run := func(args ...string) string {
		var out bytes.Buffer

		a := newApp()
		a.Out = &out
		a.Err = &out
		a.OutTTY = false

		if code := a.run(t.Context(), append(args, "--addr", server.URL)); code != exitOK {
			t.Fatalf("%q exits with %d: %s", args, code, &out)
		}

		if strings.ContainsFunc(out.String(), func(r rune) bool { return r != '\n' && !unicode.IsPrint(r) }) {
			t.Errorf("%q prints control characters: %q", args, &out)
		}

		return out.String()
	}

	lines := strings.Split(strings.TrimSpace(run("processes", "c")), "\n")
	if want := []string{`"c/\x1b[31mx"`, `"c/a\nb"`, `c/it's plain`, `"c/\u009b\x7f\u202e"`}; !slices.Equal(lines, want) {
		t.Fatalf("processes = %q, want %q", lines, want)
	}

	for i, line := range lines { // what is printed can be typed
		var places []admin.Place
		if err := json.Unmarshal([]byte(run("processes", "where", line, "-o", "json")), &places); err != nil || places[0].Process != keys[i] {
			t.Errorf("where %s = %+v, %v; want %q", line, places, err, keys[i])
		}
	}

	var listed []string
	if err := yaml.Unmarshal([]byte(run("processes", "c", "-o", "yaml")), &listed); err != nil || !slices.Equal(listed, keys) {
		t.Errorf("as YAML = %q, %v; want %q", listed, err, keys)
	}

	if got := run("processes", "--quarantined"); !strings.Contains(got, "\n"+`"c/a\nb" `) || !strings.Contains(got, `retry '"c/a\nb"'`) {
		t.Errorf("quarantined = %s, want the key quoted in the table and for the shell", got)
	}
}
