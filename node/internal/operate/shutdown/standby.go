package shutdown

import (
	"context"
	"time"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
)

const adoptionPoll = 20 * time.Millisecond

// awaitAdoption delays a drain while this node is a standby with a complete copy that the log does not show. If the
// owner has died, that is the only copy, and a draining node could not adopt it.
func awaitAdoption(ctx context.Context, d *handoff.Driver, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	for d.MayAdopt() {
		if !clock.Pause(ctx, adoptionPoll) {
			return
		}
	}
}
