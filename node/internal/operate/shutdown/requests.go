package shutdown

import (
	"context"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// requestsPart is the part of the drain timeout for which the only host goes on serving open requests.
const requestsPart = 2

// awaitRequests delays the drain of the only host while requests are open, because no other node could serve their calls. There is no
// handoff to delay then, and the wait ends as soon as a host joins. A host with state to save does not wait, because its supervisor
// may grant less than the drain timeout.
func (dr *Drainer) awaitRequests(ctx context.Context) {
	if dr.Busy == nil || dr.KeepState || dr.Writer != nil || dr.Restorer.Latest() != 0 {
		return
	}

	limit := dr.DrainTimeout / requestsPart

	for by := time.Now().Add(limit); dr.Busy() && dr.onlyHost() && time.Now().Before(by) && clock.Pause(ctx, successorPoll); {
	}
}

// onlyHost reports whether no other member hosts processes. Stopping ones count, because all hosts must stop together.
func (dr *Drainer) onlyHost() (only bool) {
	dr.Cluster.Table(func(t *ownership.Table) {
		_, only = t.Members[dr.Cluster.ID()]

		for id, m := range t.Members {
			only = only && (id == dr.Cluster.ID() || !m.Hosting || m.Fenced)
		}
	})

	return only
}
