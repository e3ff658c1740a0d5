// Package gate parses the gates of a rollout, and judges crashes and the results of HTTP checks. It is pure: the caller collects
// an [Observation] and sends the HTTP requests.
//
// A gate is a line of text:
//
//	answers       both releases handle sampled messages alike; a node checks it before the rollout starts
//	errors        the error rate of each entry point may rise by one percentage point; errors=0.2%
//	latency       each entry point may take twice as long; latency=4x
//	resources     the new release neither leaks nor loops, which nodes measure; resources=512MiB
//	crashes       the new release may crash once more than the old one; crashes=0
//	https://...   an HTTP check or a Prometheus query
//
// Package node/internal/core/paired applies the limits of errors and latency to each shard before and after its move.
package gate

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/text/scrub"
)

// Enough is the minimum number of turns that a release must run before it can pass a gate.
const Enough = 100

// Defaults of gates.
const (
	moreErrors  = 0.01 // allowed rise of the error rate
	slower      = 2
	maxSlower   = 1024
	moreCrashes = 1
	spareHeap   = 32 << 20
)

// A Verdict is the result of evaluating a gate.
type Verdict uint8

// The verdicts.
const (
	NoData Verdict = iota
	Pass
	Fail
)

// String returns the word for v.
func (v Verdict) String() string {
	switch v {
	case NoData:
		return "no data"
	case Pass:
		return "pass"
	case Fail:
		return "fail"
	}

	return "unknown"
}

// An Opinion is one gate's verdict and its explanation.
type Opinion struct {
	Gate    string
	Verdict Verdict
	Why     string
}

type kind uint8

const (
	errorsGate kind = iota + 1
	latencyGate
	crashesGate
	urlGate
	answersGate
	resourcesGate
)

// A Gate is one health check of a rollout. The zero value is not a valid gate.
type Gate struct {
	text    string
	kind    kind
	errors  float64 // allowed rise of the error rate
	slower  int     // allowed factor, a power of two
	crashes int     // allowed excess of crashes
	heap    uint64  // allowed excess of heap, in bytes
	check   string  // URL
}

// Parse reads a gate. Errors match [segue.ErrBadRequest] and contain no credentials.
func Parse(text string) (Gate, error) {
	g := Gate{text: text}
	name, value, set := strings.Cut(text, "=")
	address, _ := cutSealed(text)

	var (
		err  error
		ok   bool
		want string
	)

	switch {
	case strings.HasPrefix(address, "http://"), strings.HasPrefix(address, "https://"):
		g.kind = urlGate
		g.check = address
		want = "invalid URL; percent-encode special characters in a password"
		u, err := url.Parse(address)
		ok = err == nil && u.Host != ""
	case name == "answers":
		g.kind = answersGate
		ok = !set
		want = "it takes no limit"
	case name == "errors":
		g.kind = errorsGate
		g.errors = moreErrors
		want = "the limit must be a percentage such as errors=0.5%"
		if set {
			g.errors, err = strconv.ParseFloat(strings.TrimSuffix(value, "%"), 64)
			g.errors /= 100
		}

		ok = g.errors > 0 && g.errors < 1
	case name == "latency":
		g.kind = latencyGate
		g.slower = slower
		want = "the limit must be 2x, 4x, 8x and so on, up to 1024x"
		if set {
			g.slower, err = strconv.Atoi(strings.TrimSuffix(value, "x"))
		}

		ok = g.slower >= slower && g.slower <= maxSlower && g.slower&(g.slower-1) == 0
	case name == "resources":
		g.kind = resourcesGate
		g.heap = spareHeap
		want = "the limit must be a size such as resources=512MiB or resources=2GiB"
		if set {
			g.heap = parseSize(value)
		}

		ok = g.heap > 0
	case name == "crashes":
		g.kind = crashesGate
		g.crashes = moreCrashes
		want = "the limit must be a count such as crashes=0"
		if set {
			g.crashes, err = strconv.Atoi(value)
		}

		ok = g.crashes >= 0
	default:
		want = "unknown gate; use answers, errors, latency, resources, crashes or an http(s) URL"
	}

	if err != nil || !ok {
		return Gate{text: text}, fmt.Errorf("gate %q: %s: %w", Display(text), want, segue.ErrBadRequest)
	}

	return g, nil
}

// parseSize returns the bytes of a size in MiB or GiB, or 0 if it is invalid.
func parseSize(text string) uint64 {
	for unit, shift := range map[string]int{"MiB": 20, "GiB": 30} {
		digits, found := strings.CutSuffix(text, unit)
		if n, err := strconv.ParseUint(digits, 10, 32); found && err == nil {
			return n << shift
		}
	}

	return 0
}

// Display returns the text of a gate without its credentials.
func Display(text string) string {
	text, _ = cutSealed(text)

	return scrub.URL(text)
}

// Crashes returns the default crashes gate.
func Crashes() Gate { return Gate{text: "crashes", kind: crashesGate, crashes: moreCrashes} }

// String returns the text of the gate. Use [Display] to show it.
func (g Gate) String() string { return g.text }

// Check returns the URL of an HTTP gate, which the caller requests. It returns "" for other gates.
func (g Gate) Check() string { return g.check }

// CountsTurns reports whether g is an errors or latency gate.
func (g Gate) CountsTurns() bool { return g.kind == errorsGate || g.kind == latencyGate }

// Limits returns the rise that an errors gate allows, and the factor that a latency gate allows. A result that
// does not apply to g is 0.
func (g Gate) Limits() (rise float64, factor int) { return g.errors, g.slower }

// CountsResources reports whether g is a resources gate.
func (g Gate) CountsResources() bool { return g.kind == resourcesGate }

// SpareHeap returns the bytes by which a resources gate lets the new release exceed twice the old one's heap.
func (g Gate) SpareHeap() uint64 { return g.heap }

// CountsCrashes reports whether g is a crashes gate.
func (g Gate) CountsCrashes() bool { return g.kind == crashesGate }

// JudgeCrashes returns the verdict of a crashes gate, and explains it.
func (g Gate) JudgeCrashes(o *Observation) (verdict Verdict, why string) {
	if o.Interruptions > 0 {
		limit := max(g.crashes, moreCrashes) + 1

		return failIf(o.Interruptions > limit),
			fmt.Sprintf("%s: interruption %d of a new node, and no old node has kept running (limit: %d)", g.text, o.Interruptions, limit)
	}

	return failIf(o.NewCrashes-o.OldCrashes > g.crashes),
		fmt.Sprintf("%s: %d on the new release, %d on the old (limit: %d more)", g.text, o.NewCrashes, o.OldCrashes, g.crashes)
}

func failIf(failed bool) Verdict {
	if failed {
		return Fail
	}

	return Pass
}
