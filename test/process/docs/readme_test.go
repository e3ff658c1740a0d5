package docs_test

import (
	"strings"
	"testing"
)

// The code that README.md shows is code that is compiled and tested.
func TestReadmeShowsCode(t *testing.T) {
	const minimal = "examples/minimal/main.go"

	program, step := read(t, minimal), read(t, "examples/donation/v1.0.1/service/steps.go")

	blocks := strings.Split(read(t, "README.md"), "```go\n")[1:]
	for i := range blocks {
		blocks[i], _, _ = strings.Cut(blocks[i], "```\n")
	}

	if len(blocks) != 2 || blocks[0] != program || !strings.Contains(step, blocks[1]) {
		t.Errorf("README.md does not show %s as it is, and then a part of a release's steps, in blocks of ```go", minimal)
	}

	if lines := strings.Count(program, "\n"); lines > 60 {
		t.Errorf("%s has %d lines, want at most 60: it is shown to people who decide whether to read on", minimal, lines)
	}
}

// The guide must show the files of examples/chat unchanged, because "make browser" tests those files.
func TestLiveGuideShowsTheChat(t *testing.T) {
	for _, file := range []string{"examples/chat/main.go", "examples/chat/page.html"} {
		if !strings.Contains(read(t, "docs/guides/live.md"), read(t, file)) {
			t.Errorf("docs/guides/live.md does not show %s as it is", file)
		}
	}
}
