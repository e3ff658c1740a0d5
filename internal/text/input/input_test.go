package input_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/segue-cluster/segue/internal/text/input"
)

// check compares a parser's printed results; "" stands for an error that quotes the input.
func check[T any](t *testing.T, parse func(string) (T, error), cases map[string]string) {
	t.Helper()

	for text, want := range cases {
		got, err := parse(text)
		if (want == "" && (err == nil || !strings.Contains(err.Error(), strconv.Quote(text)))) || (want != "" && (err != nil || fmt.Sprint(got) != want)) {
			t.Errorf("%q = %v, %v; want %q", text, got, err, want)
		}
	}
}

func TestInteger(t *testing.T) {
	check(t, input.Integer, map[string]string{
		"0100": "100", "08": "8", " +3 ": "3", "-2": "-2", "3.0": "3", "1e3": "1000", "0x10": "16", "1_000": "1000",
		"": "", "1.5": "", "1,024": "", "1.000": "", "1e999": "", "4/2": "", "0x": "",
	})
}

func TestBool(t *testing.T) {
	check(t, input.Bool, map[string]string{"Yes": "true", "ON": "true", "1": "true", "no": "false", "F": "false", "": "", "maybe": ""})
}

func TestDuration(t *testing.T) {
	check(t, input.Duration, map[string]string{
		"1d": "24h0m0s", "1.5d": "36h0m0s", "1w 1d12h": "204h0m0s", "30 S": "30s", "5 minutes": "5m0s", "0": "0s", "-1s": "-1s", "010 s": "10s",
		"": "", "5": "", "1M": "", "1y": "", "1h30": "", "1,5h": "", "999999999d": "", "d": "",
	})
}

func TestSize(t *testing.T) {
	check(t, input.Size, map[string]string{
		"4MiB": "4194304", "4 mb": "4000000", "1.5Ki": "1536", "0100": "100", "10B": "10", "": "", "-1": "", "1.5": "", "1M 1K": "", "4 MBit": "",
	})
}

func TestText(t *testing.T) {
	for _, saved := range []string{"é\nb", "\ufeffé\r\nb", "é\rb", "\xff\xfe\xe9\x00\r\x00\n\x00b\x00", "\xfe\xff\x00\xe9\x00\n\x00b"} {
		if got := input.Text([]byte(saved)); got != "é\nb" {
			t.Errorf("Text(%q) = %q", saved, got)
		}
	}
}

func TestUnquote(t *testing.T) {
	for text, want := range map[string]string{`"a b"`: "a b", " 'a'\r": "a", `"a","b"`: `"a","b"`, `"`: `"`, `""`: "", `a"`: `a"`} {
		if got := input.Unquote(text); got != want {
			t.Errorf("Unquote(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestRelease(t *testing.T) {
	known := []string{"1.0.1", "v2.0.0", "3.0.0", "v3.0.0", "ega"}

	for typed, want := range map[string]string{"v1.0.1": "1.0.1", "V1.0.1": "1.0.1", "2.0.0": "v2.0.0", "v3.0.0": "v3.0.0", "3.0.0": "3.0.0", "vega": "vega", "v9": "v9", "": ""} {
		if got := input.Release(typed, known); got != want {
			t.Errorf("Release(%q) = %q, want %q", typed, got, want)
		}
	}
}

func TestTokensOfJoinedFiles(t *testing.T) {
	got := input.Tokens(input.Secret([]byte("\ufefffirst\r\n\ufeffsecond\r\n")))
	if len(got) != 2 || got[0] != "first" || got[1] != "second" {
		t.Errorf("Tokens = %q", got)
	}
}

func TestFirstToken(t *testing.T) {
	for text, want := range map[string]string{"": "", " \n": "", "\nfirst \nsecond": "first", "\ufefffirst\r\n": "first"} {
		if got := input.FirstToken(text); got != want {
			t.Errorf("FirstToken(%q) = %q, want %q", text, got, want)
		}
	}
}
