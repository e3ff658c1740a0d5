package httpapi

import (
	"context"
	"slices"

	"github.com/segue-cluster/segue/internal/text/input"
)

// release returns the name of the running release that a client's spelling refers to, such as 1.0.1 for v1.0.1.
// Without a match it returns typed.
func (a *adminHandler) release(ctx context.Context, typed string) string {
	if typed == "" {
		return ""
	}

	var known []string
	for _, r := range a.b.Status().Releases {
		known = append(known, r.Release)
	}

	if slices.Contains(known, typed) {
		return typed
	}

	for _, m := range a.b.Members(ctx) { // slower, but includes nodes that cannot take shards
		known = append(known, m.Release)
	}

	return input.Release(typed, known)
}
