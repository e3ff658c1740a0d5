package leader

import (
	"testing"
	"time"
)

func TestRecoveredLeaderForgetsItsSickness(t *testing.T) {
	t.Parallel()

	var s sickness

	now := time.Now()

	for i, step := range []struct{ sick, overdue bool }{{true, false}, {true, true}, {false, false}, {true, false}, {true, true}} {
		if got := s.overdue(step.sick, now); got != step.overdue {
			t.Errorf("check %d: overdue = %t; want %t", i, got, step.overdue)
		}

		now = now.Add(handOverWithin)
	}
}
