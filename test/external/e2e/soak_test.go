//go:build soak

package e2e_test

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

var (
	rounds   = flag.Int("rounds", 20, "how often each arrow is tried")
	budget   = flag.Duration("budget", time.Hour, "time after which the soak stops, to go on with the next start")
	progress = flag.String("progress", "", "file in which it stands how often each arrow was tried; none: it begins anew")
)

// perCluster is the number of cases after which a new cluster is made: the older
// one has met what a cluster of some hours does.
const perCluster = 200

// Every arrow again and again. What was tried stands in a file, so that a soak can
// take days in pieces.
func TestSoak(t *testing.T) {
	tried := map[string]int{}

	if b, err := os.ReadFile(*progress); err == nil {
		if err := json.Unmarshal(b, &tried); err != nil {
			t.Fatalf("%s: %v; remove it to begin anew", *progress, err)
		}
	} else if *progress != "" && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}

	list := arrows()
	until := time.Now().Add(*budget)

	for !t.Failed() && time.Now().Before(until) && least(tried, list) < *rounds {
		t.Run("cluster", func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()

			c := newCircuit(ctx, t)

			for range perCluster {
				n := least(tried, list)
				if t.Failed() || n >= *rounds || time.Now().After(until) {
					return
				}

				a := list[slices.IndexFunc(list, func(a arrow) bool { return tried[a.String()] == n })]
				c.run(ctx, a)

				if !t.Failed() {
					tried[a.String()]++
					keep(t, tried)
				}
			}
		})
	}

	t.Logf("each of %d arrows was tried at least %d times of %d", len(list), least(tried, list), *rounds)
}

// least returns how often the arrow was tried that was tried the least.
func least(tried map[string]int, list []arrow) int {
	n := tried[list[0].String()]
	for _, a := range list {
		n = min(n, tried[a.String()])
	}

	return n
}

func keep(t *testing.T, tried map[string]int) {
	t.Helper()

	if *progress == "" {
		return
	}

	b, err := json.MarshalIndent(tried, "", "  ")
	if err == nil {
		err = os.MkdirAll(filepath.Dir(*progress), 0o755)
	}

	if err == nil {
		err = os.WriteFile(*progress, b, 0o600)
	}

	if err != nil {
		t.Fatal(err)
	}
}
