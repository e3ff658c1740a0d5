package scrub

import (
	"fmt"
	"regexp"
)

// The text of a panic or of a service's error may quote process state. That text is embedded in longer strings, such as
// failure reasons, rollout ledgers and events, which other versions of Segue may have written. It always follows one of
// these marks and a colon. Nothing marks its end, so the rest of the string is removed too.
const (
	panicMark  = `panic|panicked`
	schemaMark = `(?:^|[ ">])(?:transform|validate|encode|decode)` // the classes of schema errors that run the kind's functions
	sampleMark = `on the (?:old|new release)`                      // a gate's sample of an entry point's errors
)

// Withheld takes the place of a removed text.
const Withheld = "(text withheld)"

var (
	// Panics removes the texts of panics.
	Panics = newFilter(panicMark)
	// Causes also removes the errors of conversions and invariants, and those of handlers that a gate quotes.
	Causes = newFilter(panicMark + "|" + schemaMark + "|" + sampleMark)

	// The commands with which Segue ends the reason of a rejection.
	remedy = regexp.MustCompile(`(?:; [a-z, ]+: segue (?:allow-release|rollout retry|rollout accept) [\w ,:.+-]+)+$`)
)

// A Filter removes texts of the service's code from Segue's messages. Each of its patterns captures a mark, or else matches
// something that stays.
type Filter struct{ text, html, json *regexp.Regexp }

func newFilter(marks string) Filter {
	const (
		address = `"(?:process|to|key)":"(?:[^"\\]|\\.)*"|` // a key may contain a mark
		status  = sampleMark + `: (?:\\?"|&#34;)status \d+(?:\\?"|&#34;)|`
	)

	mark := status + "(" + marks + "): "

	return Filter{
		text: regexp.MustCompile(mark + `(?s:.*)`),
		html: regexp.MustCompile(mark + `[^<"]*`),
		json: regexp.MustCompile(address + mark + `(?:[^"\\]|\\.)*`),
	}
}

// Text filters a message.
func (f Filter) Text(text string) string { return string(withhold(f.text, []byte(text))) }

// HTML filters each text and attribute in the output of html/template.
func (f Filter) HTML(page []byte) []byte { return withhold(f.html, page) }

// JSON filters each string in compact JSON.
func (f Filter) JSON(document []byte) []byte { return withhold(f.json, document) }

func withhold(pattern *regexp.Regexp, in []byte) (out []byte) {
	done := 0

	for _, m := range pattern.FindAllSubmatchIndex(in, -1) {
		if markEnd, end := m[3], m[1]; markEnd >= 0 {
			out = fmt.Appendf(out, "%s: %s%s", in[done:markEnd], Withheld, remedy.Find(in[markEnd:end]))
			done = end
		}
	}

	return append(out, in[done:]...)
}
