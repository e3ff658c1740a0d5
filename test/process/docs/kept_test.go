package docs_test

import (
	"regexp"
	"strings"
	"testing"
)

// keptMarker matches the comment on code that only a released version needs. Its groups are that version and the next line of code.
var keptMarker = regexp.MustCompile(`(?m)^\s*// Kept for (\S+): .*\n(?:\s*//.*\n)*\s*(?:const \(\s*)?(.*)`)

// The list says what to delete once the previous release is no longer the previous one.
func TestCodeKeptForThePreviousReleaseIsListed(t *testing.T) {
	previous := regexp.MustCompile(`(?m)^## (.+)$`).FindAllStringSubmatch(read(t, "CHANGELOG.md"), 2)[1][1]
	listed, marked := map[string]bool{}, map[string]bool{}

	for line := range strings.Lines(read(t, "test/process/docs/testdata/kept.txt")) {
		listed[strings.TrimSpace(line)] = true
	}

	for name, code := range files(t, ".go") {
		for _, m := range keptMarker.FindAllStringSubmatch(code, -1) {
			if m[1] != previous {
				t.Errorf("%s keeps code for %s; nodes share a cluster only with %s, so delete it", name, m[1], previous)
			}

			marked[name+": "+strings.Join(strings.Fields(m[2]), " ")] = true
		}
	}

	same(t, "testdata/kept.txt", listed, marked)
}
