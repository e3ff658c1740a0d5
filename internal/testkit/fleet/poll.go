package fleet

import (
	"context"
	"fmt"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
)

// A Poller waits for conditions.
type Poller struct {
	Timeout  time.Duration // the limit for one call of Until
	Interval time.Duration // the pause between two checks
}

// Until calls check until it returns nil. If the time runs out or ctx ends first, Until returns an
// error with the condition and the last result of check.
func (p Poller) Until(ctx context.Context, condition string, check func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()

	for err := check(ctx); err != nil; err = check(ctx) {
		if !clock.Pause(ctx, p.Interval) {
			return fmt.Errorf("waiting until %s: %w: %w", condition, context.Cause(ctx), err)
		}
	}

	return nil
}
