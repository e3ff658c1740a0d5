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
		checkFilter(t, scrub.Panics, text, want)
		checkFilter(t, scrub.Causes, text, want)
	}
}

func TestCauses(t *testing.T) {
	t.Parallel()

	const (
		status = `route GET / failed 9 of 9 requests on the new release, against 0% on the old: "status 500"`
		accept = "; if that is intended: segue rollout accept 1"
		retry  = "; deploy another release, retry with: segue rollout retry 1, or override with: segue allow-release 1.0.1"
	)

	for text, want := range map[string]string{
		status:                               status,
		"handler cart.validate: no data":     "handler cart.validate: no data",
		"cart/a schema 1: validate: PIN":     "cart/a schema 1: validate: (text withheld)",
		"transform: PIN; or: segue PIN":      "transform: (text withheld)",
		`9 calls on the new release: "PIN"`:  "9 calls on the new release: (text withheld)",
		`0% on the old: "status 500 of PIN"`: "0% on the old: (text withheld)",
		`on the old: "PIN"` + accept + retry: "on the old: (text withheld)" + accept + retry,
		"cart/a: encode: PIN" + retry:        "cart/a: encode: (text withheld)" + retry,
	} {
		checkFilter(t, scrub.Causes, text, want)
		checkFilter(t, scrub.Panics, text, text)
	}
}

func checkFilter(t *testing.T, f scrub.Filter, text, want string) {
	t.Helper()

	if got := f.Text(text); got != want {
		t.Errorf("Text(%q) = %q, want %q", text, got, want)
	}

	document := func(s string) string {
		b, _ := json.Marshal(map[string]string{"detail": s, "process": "log/panic: a key"})

		return string(b)
	}
	if got := f.JSON([]byte(document(text))); string(got) != document(want) {
		t.Errorf("JSON() = %s, want %s", got, document(want))
	}

	page := func(s string) string {
		return `<p title="` + html.EscapeString(s) + `">` + html.EscapeString(s) + "</p>"
	}
	if got := f.HTML([]byte(page(text))); string(got) != page(want) {
		t.Errorf("HTML() = %s, want %s", got, page(want))
	}
}
