package rollout

import (
	"fmt"

	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/placement"
)

// Warnings returns the warnings for a rollout from one release to another. They do not prevent
// it.
func Warnings(t *ownership.Table, from, to string) []string {
	givers, takers := len(placement.Eligible(t, placement.OfRelease(from))), len(placement.Eligible(t, placement.OfRelease(to)))
	if takers >= givers {
		return nil
	}

	return []string{fmt.Sprintf("the state of %d nodes of release %s will move to %d of release %s: start more nodes of that "+
		"release, or check that the state fits",
		givers, from, takers, to)}
}
