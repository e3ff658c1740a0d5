package e2e_test

import (
	"os"
	"strings"
)

// formerWording maps the phrases that tests look for to their wording in Segue 0.1.0.
var formerWording = map[string]string{
	"crashed or became unresponsive while handling the request": "died or fell silent while they had the request",
	"dropping a timer that may have crashed two nodes":          "a timer is given up, because two nodes died with it",
	"was fenced by the cluster":                                 "was given up by the cluster",
	"is left to roll back to":                                   "is left to go back to",
}

// mentions reports whether text contains phrase or, if the old release runs an earlier
// version of Segue, that version's wording of it.
func mentions(text, phrase string) bool {
	if strings.Contains(text, phrase) {
		return true
	}

	if os.Getenv(formerProgram) == "" {
		return false
	}

	for current, former := range formerWording {
		phrase = strings.ReplaceAll(phrase, current, former)
	}

	return strings.Contains(text, phrase)
}
