package clock_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
)

func TestBackoffDoublesUpToItsLimit(t *testing.T) {
	b := clock.Backoff{Min: 2, Max: 10}

	got := []time.Duration{b.Last(), b.Next(), b.Next(), b.Last(), b.Next(), b.Next(), b.Next()}
	b.Reset()

	got = append(got, b.Last(), b.Next())
	if want := []time.Duration{0, 2, 4, 4, 8, 10, 10, 0, 2}; !slices.Equal(got, want) {
		t.Errorf("delays = %v, want %v", got, want)
	}
}

func TestBackoffWaitEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
		defer cancel()

		b := clock.Backoff{Min: time.Second, Max: time.Minute}
		began := time.Now()

		got := []bool{b.Wait(ctx), b.Wait(ctx), b.Wait(ctx)}
		if want := []bool{true, true, false}; !slices.Equal(got, want) || time.Since(began) != 4*time.Second {
			t.Errorf("waits = %v after %v, want %v after 4s", got, time.Since(began), want)
		}
	})
}
