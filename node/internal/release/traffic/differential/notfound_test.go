package differential_test

import (
	"net/http"
	"strings"
	"testing"
)

// If the client's own release answers 404, a response of the other must arrive as it would directly.
func TestSecondTryIsLikeADirectRequest(t *testing.T) {
	compared := 0

	for seed := *firstSeed; seed < *firstSeed+2**seeds; seed++ {
		s := generate(seed)
		if s.Parts != nil || !s.onlyReads() || s.Timeouts.Write != 0 {
			continue
		}

		s.Target = strings.Replace(s.Target, "//a%2Fb/..", "/a%2Fb", 1) // the path of an asset is clean

		want := run(t, s, direct)
		if want.Runs == 0 || !want.beginsUsefully() {
			continue
		}

		compared++

		for _, w := range []way{secondHere, secondThere} {
			got := run(t, s, w)
			got.Runs--

			if diff := difference(s, passed, want, got, exceptions); diff != "" {
				t.Fatalf("-seed %d, %s:\n%s\n%s", seed, w, s, diff)
			}
		}
	}

	if compared == 0 {
		t.Error("no scenario was compared")
	}
}

// beginsUsefully reports whether a response begins soon, with a final status that a second try may send.
func (o outcome) beginsUsefully() bool {
	if len(o.Client) == 0 || o.Client[0].Topic != topicHeader || o.Client[0].At > 4*tick {
		return false
	}

	status := o.Client[0].Text[:3]

	return status == "101" || (status >= "200" && status < "400")
}

func TestFirst404StandsUnlessTheSecondTryIsUseful(t *testing.T) {
	hangs := make([]step, 20)
	for i := range hangs {
		hangs[i].Do = pause
	}

	for name, script := range map[string][]step{
		"404":   {{Do: setHeader, Name: "Set-Cookie", Value: "a=b"}, {Do: writeStatus, N: 404}, {Do: write, N: 300_000}, {Do: flush}},
		"429":   {{Do: writeStatus, N: 429}},
		"500":   {{Do: writeStatus, N: 103}, {Do: writeStatus, N: 500}, {Do: copyFrom, N: 10}},
		"panic": {{Do: crash}},
		"hang":  hangs,
	} {
		for _, w := range []way{secondHere, secondThere} {
			got := run(t, &scenario{Protocol: http11, Method: http.MethodGet, Target: "/", Header: http.Header{}, Script: script}, w).Client

			if len(got) != 4 || !got[0].says("404") || got[0].says("Cookie") || !got[2].says(summary([]byte(otherText+"\n"))) || got[3].Text != "200 OK" {
				t.Errorf("%s, %s: the client saw %q, want the first 404", name, w, got)
			}

			// A local handler that ignores its context cannot be abandoned.
			if w == secondThere && got[0].At > 6*tick {
				t.Errorf("%s: the client waited for %v", name, got[0].At)
			}
		}
	}
}
