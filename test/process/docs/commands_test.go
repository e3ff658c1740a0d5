//go:build programs

package docs_test

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A vocabulary is what the commands in the manual may use.
type vocabulary struct {
	cli                          cli
	nodeFlags, allFlags, targets map[string]bool
}

// checkCommands checks the subcommands, flags, make targets and package paths
// in all shell blocks, inline code and help examples.
func checkCommands(t *testing.T, c cli) {
	t.Helper()

	v := vocabulary{
		cli: c, nodeFlags: declaredFlags(nodeHelp(t)),
		allFlags: declaredFlags(append(slices.Collect(maps.Values(c)), nodeHelp(t))...),
		targets:  matches(`(?m)^([a-z0-9-]+):`, read(t, "Makefile")),
	}

	for _, wrong := range []string{
		"segue rollback", "segue rollout revert", "segue status --bake 1m", "segue --addr a:1 stats", "A=b go tool segue freeze",
		"make nothing", "go run ./examples/nothing", "--no-such-flag", "./shop --cookie-file c --watch",
		"segue dev --gateway a:1", "segue dev -- --reset",
	} {
		if v.check(wrong) == nil {
			t.Errorf("check(%q) = nil, want an error", wrong)
		}
	}

	for name, text := range files(t, ".md") {
		for _, command := range commands(text) {
			if err := v.check(command); err != nil {
				t.Errorf("%s: %q: %v", name, command, err)
			}
		}
	}
}

func declaredFlags(helps ...string) map[string]bool {
	return matches(`(?m)^ +(?:-\w, )?--?([a-z][a-z-]*)`, helps...)
}

var (
	fence      = regexp.MustCompile("(?ms)^```(\\w*)\n(.*?)^```$")
	separators = regexp.MustCompile(`[\n;|&]| #.*`)
	launcher   = regexp.MustCompile(`^\s*(?:\w+=\S+ )*(?:go tool |go run \./cmd/)?`)
)

// commands returns the simple commands of a page.
func commands(page string) []string {
	scripts := matches("`([^`]+)`", strings.ReplaceAll(fence.ReplaceAllString(page, ""), "\n", " "))
	maps.Copy(scripts, matches("(?s)```sh\n(.*?)```", page))
	maps.Copy(scripts, matches(`Examples:\n((?:  .*\n)+)`, page))

	var found []string
	for script := range scripts {
		found = append(found, separators.Split(strings.ReplaceAll(script, "\\\n", ""), -1)...)
	}

	return found
}

func (v vocabulary) check(command string) error {
	words := strings.Fields(launcher.ReplaceAllString(command, ""))

	switch {
	case len(words) == 0:
		return nil
	case words[0] == "segue":
		return v.checkCLI(words[1:])
	case strings.HasPrefix(words[0], "--"):
		return checkFlags(words, v.allFlags)
	case words[0] == "make" && len(words) > 1 && !v.targets[words[1]]:
		return fmt.Errorf("unknown target %s", words[1])
	case words[0] == "go":
		for dir := range matches(` \./([a-z]\S*)`, command) {
			if _, err := os.Stat(dir); err != nil {
				return err
			}
		}
	}

	if slices.Contains(words, "--cookie-file") { // every node needs one
		return checkFlags(words, v.nodeFlags)
	}

	return nil
}

func (v vocabulary) checkCLI(args []string) error {
	path, rest := "segue", args
	for len(rest) > 2 && strings.HasPrefix(rest[0], "--") { // global flags and their values
		rest = rest[2:]
	}

	for ; len(rest) > 0 && v.child(path, rest[0]) != ""; rest = rest[1:] {
		path = v.child(path, rest[0])
	}

	help := v.cli[path]
	takesArguments := regexp.MustCompile(`Usage:\n.*[A-Z]`).MatchString(help)

	if len(rest) > 0 && !strings.HasPrefix(rest[0], "-") && !takesArguments {
		return fmt.Errorf("%s has no subcommand %s", path, rest[0])
	}

	if path == "segue keeper" {
		return checkFlags(args, v.nodeFlags)
	}

	if dash := slices.Index(args, "--"); dash >= 0 && path == "segue dev" { // the rest goes to the service
		return errors.Join(checkFlags(args[:dash], declaredFlags(help)), checkFlags(args[dash:], v.nodeFlags))
	}

	return checkFlags(args, declaredFlags(help))
}

// child returns the path of the subcommand with a name or alias, or "".
func (v vocabulary) child(parent, word string) string {
	for name := range subcommands(v.cli[parent]) {
		_, aliases, _ := strings.Cut(v.cli[parent+" "+name], "Aliases:\n  ")
		aliases, _, _ = strings.Cut(aliases, "\n")

		if name == word || slices.Contains(strings.Split(aliases, ", "), word) {
			return parent + " " + name
		}
	}

	return ""
}

func checkFlags(words []string, known map[string]bool) error {
	for name := range matches(`^--([a-z-]+)`, words...) {
		if !known[name] {
			return fmt.Errorf("unknown flag --%s", name)
		}
	}

	return nil
}
