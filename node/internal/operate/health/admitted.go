package health

import (
	"errors"
	"fmt"
	"slices"

	"github.com/segue-cluster/segue/internal/httpapi"
)

// Admitted implements [httpapi.Health]. It is for orchestrators that use one probe for both readiness and
// liveness, and destroy a node that begins to fail it. It therefore fails until the node is first ready, and never
// afterwards. It also passes while the node looks for peers to form or restart a cluster, since DNS may list only
// healthy nodes, and the peers would never find each other.
func (h *Checker) Admitted() []httpapi.Check {
	if !h.admitted.Load() {
		if checks := h.Ready(); failure(checks) != nil && !h.Cluster.SeeksQuorum() {
			h.refused.Store(true)

			return checks
		}

		h.admitted.Store(true)
	}

	return h.Live()
}

// NeverReady returns an error if [Checker.Admitted] was probed and has always failed. An orchestrator
// would take a clean exit of such a node for success, and go on to stop the old release.
func (h *Checker) NeverReady() error {
	if h.admitted.Load() || !h.refused.Load() {
		return nil
	}

	if err := failure(h.Ready()); err != nil {
		return fmt.Errorf("%w: %s", errNeverAdmitted, err.Error()) // not wrapped: err is no failure of the shutdown itself
	}

	return nil
}

var errNeverAdmitted = errors.New("the node was stopped before it was admitted")

func failure(checks []httpapi.Check) error {
	if i := slices.IndexFunc(checks, func(c httpapi.Check) bool { return c.Err != nil }); i >= 0 {
		return checks[i].Err
	}

	return nil
}
