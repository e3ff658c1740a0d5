package demo

import (
	"errors"
	"os"
	"strings"
	"testing"
)

func TestProgramsAreMissing(t *testing.T) {
	dir := t.TempDir()

	if err := os.WriteFile(program(dir, "1.0.0"), nil, 0o600); err != nil {
		t.Fatal(err)
	}

	t.Chdir(dir) // not within a module

	for name, c := range map[string]struct {
		check func(t *testing.T) error
		want  string
	}{
		"not there":  {func(*testing.T) error { return checkPrograms(dir, "1.0.1") }, "build them with go build -o " + dir},
		"no program": {func(*testing.T) error { return checkPrograms(dir, "1.0.0") }, "is not executable"},
		"not a clone": {func(t *testing.T) error {
			t.Helper()

			return build(t.Context(), os.Environ(), dir, "1.0.0")
		}, "run this in a clone of the repository"},
		"no Go": {func(t *testing.T) error {
			t.Helper()
			t.Setenv("PATH", dir)

			return build(t.Context(), os.Environ(), dir, "1.0.0")
		}, "Go is not installed"},
	} {
		t.Run(name, func(t *testing.T) {
			if err := c.check(t); !errors.Is(err, ErrNoPrograms) || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%v, want %v and %q", err, ErrNoPrograms, c.want)
			}
		})
	}
}

// The directory of the programs may be the one where the demonstration starts.
func TestProgramsAreHere(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)

	for _, release := range []string{From, DefaultTo} {
		if err := os.WriteFile(program(dir, release), []byte("#!/bin/sh\necho I ran; exit 3\n"), 0o700); err != nil {
			t.Fatal(err)
		}
	}

	if _, err := Run(t.Context(), Config{Programs: ".", Nodes: 1}); err == nil || !strings.Contains(err.Error(), "I ran") {
		t.Errorf("Run with programs that end at once: %v, want what they said", err)
	}
}
