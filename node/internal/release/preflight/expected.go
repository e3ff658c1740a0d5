package preflight

import (
	"context"
	"time"
)

// Expected estimates the number of processes in the cluster. It returns 0 if an owner is slow to answer.
func (pf *Checker) Expected(ctx context.Context) (total uint64) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()

	counts, _ := pf.countAll(ctx)
	for _, kinds := range counts {
		for _, n := range kinds {
			total += n
		}
	}

	return total
}
