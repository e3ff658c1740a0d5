package apitest

import (
	"context"
	"iter"
	"strings"
)

// Keys implements [httpapi.AdminBackend].
func (b *Backend) Keys(_ context.Context, kind, prefix string) iter.Seq2[string, error] {
	b.mu.Lock()
	defer b.mu.Unlock()

	all, silent := b.c.Processes, b.c.Silent

	return func(yield func(string, error) bool) {
		for _, process := range all {
			if key, ok := strings.CutPrefix(process, kind+"/"); ok && strings.HasPrefix(key, prefix) && !yield(key, nil) {
				return
			}
		}

		if silent != nil {
			yield("", silent)
		}
	}
}
