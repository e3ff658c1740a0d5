package scrub_test

import (
	"encoding/json"
	"html"
	"testing"

	"github.com/segue-cluster/segue/internal/text/scrub"
)

func TestPanics(t *testing.T) {
	t.Parallel()

	for text, want := range map[string]string{
		"a handler panicked; see the log":                "a handler panicked; see the log",
		"\"a\" panicked: parsing \"PIN\":\n<b>PIN\\":     `"a" panicked: (text withheld)`,
		`step 1: panic: {"process":"PIN"} panicked: PIN`: "step 1: panic: (text withheld)",
		`{"key":"x panic: PIN"}`:                         `{"key":"x panic: (text withheld)`,
	} {
		if got := scrub.Panics(text); got != want {
			t.Errorf("Panics(%q) = %q, want %q", text, got, want)
		}

		document := func(s string) string {
			b, _ := json.Marshal(map[string]string{"detail": s, "process": "log/panic: a key"})

			return string(b)
		}
		if got := scrub.PanicsInJSON([]byte(document(text))); string(got) != document(want) {
			t.Errorf("PanicsInJSON() = %s, want %s", got, document(want))
		}

		page := func(s string) string {
			return `<p title="` + html.EscapeString(s) + `">` + html.EscapeString(s) + "</p>"
		}
		if got := scrub.PanicsInHTML([]byte(page(text))); string(got) != page(want) {
			t.Errorf("PanicsInHTML() = %s, want %s", got, page(want))
		}
	}
}
