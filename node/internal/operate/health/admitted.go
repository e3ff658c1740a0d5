package health

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/segue-cluster/segue/internal/httpapi"
)

// joinTime is how long a node that has sought its quorum may take to join, once a leader is known.
const joinTime = 30 * time.Second

// Admitted implements [httpapi.Health]. It is for orchestrators that use one probe for both readiness and
// liveness, and destroy a node that begins to fail it. It therefore fails until the node is first ready, and never
// afterwards. It also passes while the node looks for peers to form or restart a cluster, since DNS may list only
// healthy nodes, and the peers would never find each other. For the same reason it passes while the node has state and no approved
// node runs: new nodes would form an empty cluster. Either pass ends if the cluster then has no use for the node.
func (h *Checker) Admitted() []httpapi.Check {
	if h.admitted.Load() {
		return h.Live()
	}

	switch checks := h.Ready(); {
	case failure(checks) == nil:
		h.admitted.Store(true)
	case h.Cluster.SeeksQuorum(), h.Approval.HoldsAlone():
		h.sought.Store(new(time.Now()))
	case !h.starting():
		h.sought.Store(nil)
		h.refused.Store(true)

		return checks
	}

	return h.Live()
}

// starting reports whether a node that has passed without being ready is still needed, or on its way into service.
func (h *Checker) starting() bool {
	sought := h.sought.Load()
	if sought == nil || !h.Cluster.Joined() {
		return sought != nil && time.Since(*sought) < joinTime
	}

	return !h.Approval.Dispensable()
}

// NeverReady returns an error if [Checker.Admitted] was probed and has always failed, or fails again. An orchestrator
// would take a clean exit of such a node for success, and go on to stop the old release.
func (h *Checker) NeverReady() error {
	if h.admitted.Load() || h.sought.Load() != nil || !h.refused.Load() {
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
