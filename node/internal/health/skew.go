package health

import (
	"context"
	"fmt"
	"time"

	"github.com/segue-cluster/segue/internal/clustertime"
)

// ClockSkew returns a source that reports a wall clock that disagrees with the cluster's time.
func ClockSkew(c *clustertime.Clock) Source {
	agreed := time.Now()

	return Source{Name: "clock", Stalled: func(_ context.Context, least time.Duration) string {
		skew := c.Skew()
		if skew.Abs() <= clustertime.MaxSkew {
			agreed = time.Now()
		}

		if time.Since(agreed) < least {
			return ""
		}

		direction := "ahead of"
		if skew < 0 {
			direction = "behind"
		}

		return fmt.Sprintf("the system clock is %v %s the cluster's time: synchronize it", skew.Abs().Round(time.Second), direction)
	}}
}
