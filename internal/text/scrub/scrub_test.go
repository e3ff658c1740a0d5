package scrub_test

import (
	"context"
	"errors"
	"net/url"
	"testing"

	"github.com/segue-cluster/segue/internal/text/scrub"
)

func check(t *testing.T, f func(string) string, cases map[string]string) {
	t.Helper()

	for in, want := range cases {
		if got := f(in); got != want || f(got) != want {
			t.Errorf("%q gives %q and then %q, want %q", in, got, f(got), want)
		}
	}
}

func TestURL(t *testing.T) {
	t.Parallel()

	check(t, scrub.URL, map[string]string{
		"":                                    "",
		"errors=0.5%":                         "errors=0.5%",
		"https://h/health":                    "https://h/health",
		"https://u:pw@h:1/a":                  "https://xxxxx@h:1/a",
		"https://token@[::1]:1":               "https://xxxxx@[::1]:1",
		"https://u:p@w@h/":                    "https://xxxxx@h/",
		"https://u:p/w#?@h/":                  "https://xxxxx@h/",
		"u:pw@h/a":                            "xxxxx@h/a",
		"http://h/q?query=a @ 5&key=k&t0k3n":  "http://h/q?query=a @ 5&key=xxxxx&xxxxx",
		"http://h:9/q?query=a{b=\"c@d\"}":     "http://h:9/q?query=a{b=\"c@d\"}",
		"http://h?dG9rZW4==":                  "http://h?xxxxx",
		"http://h/#access_token=t":            "http://h/#access_token=xxxxx",
		"postgres://h/d?password=p&sslmode=a": "postgres://h/d?password=xxxxx&sslmode=a",
	})
}

func TestOrigin(t *testing.T) {
	t.Parallel()

	check(t, scrub.Origin, map[string]string{"https://u:p/w@h:1/T0/secret?a=b": "https://h:1", "http://h": "http://h", "h/secret": "h"})
}

func TestDSN(t *testing.T) {
	t.Parallel()

	check(t, scrub.DSN, map[string]string{
		"postgres://u:pw@db/app":              "postgres://xxxxx@db/app",
		`host=db password = 'a \' b:' user=u`: "host=db password = xxxxx user=u",
		"u:pw@tcp(db:3306)/app":               "xxxxx@tcp(db:3306)/app",
		"/var/lib/app.db":                     "/var/lib/app.db",
	})
}

func TestText(t *testing.T) {
	t.Parallel()

	check(t, scrub.Text, map[string]string{
		`Get "http://u:pw@h/?k=v": refused, as is https://t@h.`: `Get "http://xxxxx@h/?k=xxxxx": refused, as is https://xxxxx@h.`,
		"svc_1.0.0@10.0.0.1:7946 left":                          "svc_1.0.0@10.0.0.1:7946 left",
	})
}

func TestError(t *testing.T) {
	t.Parallel()

	err := scrub.Error(&url.Error{Op: "Get", URL: "http://h/?token=t", Err: context.Canceled})
	if want := `Get "http://h/?token=xxxxx": context canceled`; err.Error() != want || !errors.Is(err, context.Canceled) {
		t.Errorf("got %q, want %q and its cause", err, want)
	}

	if scrub.Error(nil) != nil {
		t.Error("nil became an error")
	}
}

func TestValuesMasksRepetitions(t *testing.T) {
	t.Parallel()

	check(t, func(text string) string { return scrub.Values(text, []string{"a b"}) }, map[string]string{
		"a+b a+b a+b,a+b": "xxxxx xxxxx xxxxx,xxxxx",
		"a+bc":            "a+bc",
	})
}
