package scrub

import "regexp"

// The text of a panic may quote process state. That text is embedded in longer strings, such as failure reasons,
// rollout ledgers and events, which other versions of Segue may have written. It always follows "panic: " or
// "panicked: ". Nothing marks its end, so the rest of the string is removed too.
const (
	panicMark = `(panic|panicked): `
	withheld  = "$1: (text withheld)"
)

var (
	panicInText = regexp.MustCompile(`(?s)` + panicMark + `.*`)
	panicInHTML = regexp.MustCompile(panicMark + `[^<"]*`)
	panicInJSON = regexp.MustCompile(panicMark + `(?:[^"\\]|\\.)*`)

	// Process addresses are matched separately, so that a key that contains panicMark stays intact.
	addressOrPanic = regexp.MustCompile(`"(?:process|to|key)":"(?:[^"\\]|\\.)*"|` + panicInJSON.String())
)

// Panics removes the text of a panic from a message.
func Panics(text string) string { return panicInText.ReplaceAllString(text, withheld) }

// PanicsInHTML is [Panics] for each text and attribute in the output of html/template.
func PanicsInHTML(page []byte) []byte { return panicInHTML.ReplaceAll(page, []byte(withheld)) }

// PanicsInJSON is [Panics] for each string in compact JSON.
func PanicsInJSON(document []byte) []byte {
	if !panicInJSON.Match(document) {
		return document
	}

	return addressOrPanic.ReplaceAllFunc(document, func(match []byte) []byte {
		if match[0] == '"' {
			return match
		}

		return panicInJSON.ReplaceAll(match, []byte(withheld))
	})
}
