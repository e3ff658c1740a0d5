package testcluster

import (
	"slices"
	"strings"
	"sync"
)

// A Log collects text, and can be read while a node writes to it.
type Log struct {
	mu   sync.Mutex // guards the field below
	text []byte
}

// Write implements [io.Writer].
func (l *Log) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.text = append(l.text, b...)

	return len(b), nil
}

// String returns the text written so far.
func (l *Log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()

	return string(l.text)
}

// Has reports whether a single line contains all the words.
func (l *Log) Has(words ...string) bool {
	for line := range strings.Lines(l.String()) {
		if !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(line, word) }) {
			return true
		}
	}

	return false
}
