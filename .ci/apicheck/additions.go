package main

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
)

// restricted matches the packages whose API should not grow, and the names in them. They would be internal if an
// earlier release had not made them public.
var restricted = regexp.MustCompile(`^((cluster|cmd)(/|\.|$)|handoff(\.|$))`)

// additions returns the new names and packages in restricted packages, relative to the module.
func additions(module string, changes []apidiff.Change) []string {
	var names []string

	for _, change := range changes {
		//stylecheck:prose apidiff describes a change only in text
		name, added := strings.CutSuffix(change.Message, ": added")
		name = strings.TrimPrefix(strings.TrimPrefix(name, "package "+module+"/"), "./")

		if added && restricted.MatchString(name) {
			names = append(names, name)
		}
	}

	slices.Sort(names)

	return slices.Compact(names)
}

// checkAdditions requires a file to list exactly the added names, one a line, each with its reason after "#".
func checkAdditions(file string, added []string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}

	var (
		listed   []string
		problems []error
	)

	for line := range strings.Lines(string(text)) {
		name, reason, _ := strings.Cut(line, "#")
		name = strings.TrimSpace(name)
		listed = append(listed, name)

		switch {
		case name == "":
		case !slices.Contains(added, name):
			problems = append(problems, fmt.Errorf("%s is not a new name; remove it from %s", name, file))
		case strings.TrimSpace(reason) == "":
			problems = append(problems, fmt.Errorf(`%s has no reason in %s; add "# " and why it cannot be internal`, name, file))
		}
	}

	for _, name := range added {
		if !slices.Contains(listed, name) {
			problems = append(problems, fmt.Errorf("%s is a new exported name; make it internal, or justify it in %s", name, file))
		}
	}

	return errors.Join(problems...)
}
