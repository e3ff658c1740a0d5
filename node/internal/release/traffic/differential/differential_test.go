package differential_test

import (
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first seed")
	seeds     = flag.Uint64("seeds", 400, "the number of scenarios")
)

func TestClientAndHandlerObserveTheSame(t *testing.T) {
	failures := 0

	for seed := *firstSeed; seed < *firstSeed+*seeds && failures < 5; seed++ {
		s := generate(seed)
		want := run(t, s, direct)

		for _, w := range []way{stays, passed} {
			if diff := difference(s, w, want, run(t, s, w), exceptions); diff != "" {
				t.Errorf("-seed %d, %s:\n%s\n%s", seed, w, s, diff)

				failures++

				break
			}
		}
	}
}

func TestUnreadBodyAtTheLimit(t *testing.T) {
	for size := maxDiscard - 1; size <= maxDiscard+2; size++ {
		s := &scenario{
			Protocol: http11, Method: http.MethodPost, Target: "/", Header: http.Header{}, Parts: []part{{0, 10}, {0, size - 10}}, Chunked: true,
		}

		if diff := difference(s, passed, run(t, s, direct), run(t, s, passed), nil); diff != "" {
			t.Errorf("%d bytes:\n%s", size, diff)
		}
	}
}

// On HTTP/1.0, a response without a length ends the connection, so the server does not await the request's body.
func TestResponseWithoutLengthPrecedesTheBody(t *testing.T) {
	for _, st := range []step{{Do: setHeader, Name: "Transfer-Encoding", Value: "chunked"}, {Do: suppressHeader, Name: "Content-Length"}} {
		s := &scenario{
			Protocol: http10, Method: http.MethodPost, Target: "/", Header: http.Header{"Connection": {"keep-alive"}},
			Parts: []part{{2, 10}}, Script: []step{st},
		}

		if diff := difference(s, passed, run(t, s, direct), run(t, s, passed), exceptions); diff != "" {
			t.Errorf("%s:\n%s", st.Name, diff)
		}
	}
}

func TestEachExceptionIsNeeded(t *testing.T) {
	for i, e := range exceptions {
		s := e.example
		s.Target, s.Header = "/", http.Header{}

		want, got := run(t, &s, direct), run(t, &s, passed)

		if diff := difference(&s, passed, want, got, exceptions); diff != "" {
			t.Errorf("the example of %q has another difference:\n%s", e.name, diff)
		}

		if difference(&s, passed, want, got, slices.Delete(slices.Clone(exceptions), i, i+1)) == "" {
			t.Errorf("the example of %q shows no difference", e.name)
		}
	}
}

func TestManualListsExactlyTheExceptions(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(fleettest.Root(t), "docs/reference/traffic.md"))
	fleettest.Must(t, err)

	_, section, _ := strings.Cut(string(page), "## Differences")
	section, _, _ = strings.Cut(section, "\n## ")

	var listed, excepted []string

	for _, row := range regexp.MustCompile(`(?m)^\| (.+?) \|`).FindAllStringSubmatch(section, -1)[1:] {
		listed = append(listed, row[1])
	}

	for _, e := range exceptions {
		excepted = append(excepted, e.name)
	}

	if !slices.Equal(listed, excepted) {
		t.Errorf("the manual lists %q, want %q", listed, excepted)
	}
}

// difference compares the outcome of a way with the direct one, apart from some exceptions.
func difference(s *scenario, w way, want, got outcome, allowed []exception) string {
	c := &comparison{scenario: s, direct: want, want: want, got: got}

	c.hideRaces()

	for _, e := range allowed {
		if w == passed || e.alsoIfItStays {
			e.hide(c)
		}
	}

	return cmp.Diff(c.want.lines(), c.got.lines())
}

// hideRaces hides what may differ between two direct runs.
func (c *comparison) hideRaces() {
	// The client resets a stream that exceeds its length, while the handler goes on writing.
	reset := firstEvent(c.direct.Client, topicEnd, "more than declared Content-Length")

	if c.Protocol.isHTTP2() && c.Method == http.MethodHead { // the header ends the stream
		reset = min(reset, firstEvent(c.direct.Client, topicEnd, ""))
	}

	c.hideHandler(func(e event) bool { return e.Topic != topicContext && e.At >= reset })

	if c.Protocol.isHTTP2() && c.Trailer { // the server ends the connection if they arrive just as it has closed the stream
		c.hideClient(about(topicReuse))
	}

	// After "Connection: close", the connection ends with a failed stream, and a call may return the error of either.
	if c.Protocol.isHTTP2() && slices.Contains(c.Script, step{Do: setHeader, Name: "Connection", Value: "close"}) {
		failed := firstFailure(c.direct.Handler)
		c.hideHandler(func(e event) bool { return about(topicWrite, topicPush)(e) && e.At >= failed })
	}

	// A client that leaves may notice its own close or the server's.
	c.hideClient(func(e event) bool { return e.breaks() && e.At >= c.departure() })

	// An HTTP/1 server may discard a part of a long body, and let the handler read on, unless the discard fails first.
	mayFail := c.Leave != 0 || len(c.direct.Socket) > 0
	long := !c.Protocol.isHTTP2() && c.Chunked && c.length() > maxDiscard

	if (long && mayFail) || slices.ContainsFunc(c.direct.Handler, about(topicCorrupt)) {
		c.hideHandler(about(topicCorrupt))
	}
}

func (o outcome) lines() []string {
	lines := []string{fmt.Sprint("runs: ", o.Runs)}

	for _, e := range o.Handler {
		lines = append(lines, "handler "+e.String())
	}

	for _, e := range o.Client {
		lines = append(lines, "client "+e.String())
	}

	return lines
}

// String implements [fmt.Stringer].
func (s *scenario) String() string {
	short := *s
	short.Header, short.Script = nil, nil

	var b strings.Builder

	fmt.Fprintf(&b, "%+v\n%.30q", short, s.Header)

	for _, st := range s.Script {
		fmt.Fprintf(&b, "\n\t%s %d %s %q", st.Do, st.N, st.Name, st.Value)
	}

	return b.String()
}

func keep(events []event, wanted func(event) bool) []event {
	return slices.DeleteFunc(slices.Clone(events), func(e event) bool { return !wanted(e) })
}
