package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

func TestAdditionsMustBeListed(t *testing.T) {
	module := func(version, more string, newPackages ...string) string {
		files := fstest.MapFS{
			"go.mod": {Data: []byte("module m\ngo 1.26\n")},
			"m.go":   {Data: []byte(`package m; const Version = "` + version + `"`)},
		}

		for _, pkg := range append(newPackages, "cluster", "handoff", "handoff/schema", "node") {
			files[pkg+"/p.go"] = &fstest.MapFile{Data: []byte("package p; type T struct{}; " + more)}
		}

		dir := t.TempDir()
		if err := os.CopyFS(dir, files); err != nil {
			t.Fatal(err)
		}

		return dir
	}

	released, current := module("1", ""), module("2", "func (T) New() {}", "cmd/tool", "cluster/internal/i", "clusters")

	const all = "# reason\ncluster.T.New\nhandoff.T.New # reason\ncmd/tool\n"

	for listed, want := range map[string]string{
		all:                              "",
		"cluster.T.New\nhandoff.T.New\n": "cmd/tool is a new exported name",
		"cluster.T.New\ncmd/tool\n":      "handoff.T.New is a new exported name",
		"handoff.T.New\ncmd/tool\n":      "cluster.T.New is a new exported name",
		all + "cluster.Gone":             "cluster.Gone is not a new name",
	} {
		file := filepath.Join(t.TempDir(), "additions")
		if err := os.WriteFile(file, []byte(listed), 0o600); err != nil {
			t.Fatal(err)
		}

		err := run([]string{released, current, file})
		if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: got %v, want %q", listed, err, want)
		}
	}
}
