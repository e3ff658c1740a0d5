package health

import (
	"errors"
	"fmt"
	"slices"

	"github.com/segue-cluster/segue/internal/httpapi"
)

// Admitted implements [httpapi.Health]. It fails until the node has once been ready, and then never again:
// an orchestrator with a single probe destroys a node that fails it. It also passes while the node looks for peers to
// form or restart a cluster, since they may find only healthy nodes in DNS.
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

// NeverAdmitted returns an error if [Checker.Admitted] was probed and has always failed. An orchestrator
// would take a clean exit of such a node for success, and go on to stop the old release.
func (h *Checker) NeverAdmitted() error {
	if h.admitted.Load() || !h.refused.Load() {
		return nil
	}

	if err := failure(h.Ready()); err != nil {
		return fmt.Errorf("%w: %s", errNeverAdmitted, err.Error()) // as text: the stop did not fail for that reason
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
