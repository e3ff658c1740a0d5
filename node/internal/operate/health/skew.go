package health

import (
	"context"
	"fmt"
	"time"

	"github.com/segue-cluster/segue/internal/base/clustertime"
)

// ClockSkew returns a source that reports a wall clock that disagrees with the cluster's time or, while that is
// unknown, with a peer's.
func ClockSkew(c *clustertime.Clock) Source {
	agreed := time.Now()

	return Source{Name: "clock", Stalled: func(_ context.Context, least time.Duration) string {
		skew, margin := c.Skew(), c.Instant().Margin
		disputed := max(margin.Behind, margin.Ahead)

		if skew.Abs() <= clustertime.MaxSkew && disputed == 0 {
			agreed = time.Now()
		}

		if time.Since(agreed) < least {
			return ""
		}

		if disputed != 0 {
			return fmt.Sprintf("the system clock is %v away from a peer's, and no majority agrees on the time: synchronize the clocks",
				disputed.Round(time.Second))
		}

		direction := "ahead of"
		if skew < 0 {
			direction = "behind"
		}

		return fmt.Sprintf("the system clock is %v %s the cluster's time: synchronize it", skew.Abs().Round(time.Second), direction)
	}}
}
