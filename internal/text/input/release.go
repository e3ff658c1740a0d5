package input

import (
	"slices"
	"strings"
)

// Release returns the known release that typed refers to. An exact name wins; otherwise the "v"
// of a Git tag is optional on either side. Without a match it returns typed.
func Release(typed string, known []string) string {
	if slices.Contains(known, typed) {
		return typed
	}

	for _, k := range known {
		if withoutV(k) == withoutV(strings.TrimSpace(typed)) {
			return k
		}
	}

	return typed
}

func withoutV(release string) string {
	if len(release) > 1 && (release[0] == 'v' || release[0] == 'V') && release[1] >= '0' && release[1] <= '9' {
		return release[1:]
	}

	return release
}
