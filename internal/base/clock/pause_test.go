package clock_test

import (
	"context"
	"testing"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
)

func TestPause(t *testing.T) {
	t.Parallel()

	ended, cancel := context.WithCancel(t.Context())
	cancel()

	if clock.Pause(ended, time.Hour) || !clock.Pause(t.Context(), time.Microsecond) {
		t.Error("a pause goes on after the end of its context, or does not")
	}
}
