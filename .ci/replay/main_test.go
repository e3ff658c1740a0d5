package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

func TestOverlayIsEmptyIfItDoesNotFit(t *testing.T) {
	root := t.TempDir()
	if err := os.CopyFS(root, fstest.MapFS{"src/" + edits[0].file: {Data: []byte("package changed")}}); err != nil {
		t.Fatal(err)
	}

	for reason, tools := range map[string]toolchain{
		"not go1.99.1":        {root, "go1.99.1", t.TempDir()},
		"has 0 matches":       {root, supportedGo, t.TempDir()},
		"in the module cache": {root, supportedGo, filepath.Dir(root)},
	} {
		var warning strings.Builder

		dir := t.TempDir()
		if err := tools.overlay(dir, &warning); err != nil {
			t.Fatal(err)
		}

		overlay, err := os.ReadFile(filepath.Join(dir, "overlay.json"))
		if err != nil || string(overlay) != `{"Replace":{}}` || !strings.Contains(warning.String(), reason) {
			t.Errorf("overlay = %s, %v, with the warning %q; want an empty one and %q", overlay, err, &warning, reason)
		}
	}
}

func TestLogsAreComparedBySeed(t *testing.T) {
	batch := logsByTest("=== RUN   T/1\n    first\n=== RUN   T/2\n    1.5s goroutine 7\n=== NAME  T\n    totals\n")

	for output, equal := range map[string]bool{
		"=== RUN   T/2\n    1.5s goroutine 9\n--- PASS: T (1s)\n    --- PASS: T/2 (1s)\n": true,

		"=== RUN   T/2\n    1.6s goroutine 7\n":           false,
		"=== RUN   T/2\n    1.5s goroutine 7\n    more\n": false,
	} {
		if err := difference(batch["T/2"], logsByTest(output)["T/2"]); (err == nil) != equal {
			t.Errorf("difference to %q = %v, want equal = %t", output, err, equal)
		}
	}

	if difference(nil, nil) == nil {
		t.Error("a seed that did not run counts as repeated")
	}
}
