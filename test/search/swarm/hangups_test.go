//go:build scenarios

package swarm_test

import (
	"context"
	"math/rand/v2"
	"time"
)

// impatient returns the context for one attempt of a call. In some seeds it is canceled within 40 ms, which withdraws a call
// that is queued behind a cutover or a load. A retry under the same request ID must still take effect once.
func (w *world) impatient(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, hangUp := context.WithCancel(ctx)
	if w.plan.seed%11 == 5 {
		time.AfterFunc(rand.N(40*time.Millisecond), hangUp)
	}

	return ctx, hangUp
}
