package seguetest

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

// Admin returns the admin client of the oldest running node, preferring nodes that were not
// passed to [Cluster.Partition].
func (c *Cluster) Admin() *admin.Client {
	c.tb.Helper()

	nodes := c.Nodes()
	if len(nodes) == 0 {
		c.tb.Fatal("seguetest: no node is running; call Start first")
	}

	i := slices.IndexFunc(nodes, func(n *Node) bool { return !c.core.Isolated(n.core) })

	return nodes[max(i, 0)].Admin()
}

// Rollout moves all shards to the running nodes of a release, without a bake period. It fails
// the test unless the rollout completes with no process lost or quarantined. For other options
// or outcomes, use [admin.Client.StartRollout] and [Cluster.WaitRollout].
func (c *Cluster) Rollout(release string) admin.Rollout {
	c.tb.Helper()

	req := admin.StartRequest{To: release, RequestID: rand.Text()}

	return c.complete(func() (admin.Rollout, error) { return c.Admin().StartRollout(c.tb.Context(), req) })
}

// Undo reverts the latest rollout, with the same checks as [Cluster.Rollout]. A node of the
// previous release must be running.
func (c *Cluster) Undo() admin.Rollout {
	c.tb.Helper()

	req := admin.UndoRequest{RequestID: rand.Text()}

	return c.complete(func() (admin.Rollout, error) { return c.Admin().UndoRollout(c.tb.Context(), req) })
}

// WaitRollout waits until a rollout has ended, is paused or is baking, and returns it. It has
// the time limit of [Cluster.Eventually].
func (c *Cluster) WaitRollout(revision segue.Revision) (ro admin.Rollout) {
	c.tb.Helper()

	c.Eventually(func() (err error) {
		ro, err = c.Admin().Rollout(c.tb.Context(), revision)
		if err != nil || ro.Phase.Ended() || ro.Phase == admin.Paused || ro.Phase == admin.Baking {
			return err
		}

		return fmt.Errorf("rollout %d is still %s: %s", ro.Revision, ro.Phase, ro.Message)
	})

	return ro
}

// complete starts a rollout, retrying during elections, and requires it to move every process.
func (c *Cluster) complete(start func() (admin.Rollout, error)) (ro admin.Rollout) {
	c.tb.Helper()

	var err error

	c.Eventually(func() error {
		ro, err = start()
		if p, ok := errors.AsType[*admin.ProblemError](err); ok && (p.Problem.RetryAfter > 0 || p.Problem.Status == http.StatusGatewayTimeout) {
			return err
		}

		return nil
	})

	if err != nil {
		c.tb.Fatalf("seguetest: start rollout: %v", err)
	}

	ro = c.WaitRollout(ro.Revision)
	if ro.Phase != admin.Completed && ro.Phase != admin.Baking || ro.Ledger.Lost > 0 || ro.Ledger.Quarantined > 0 {
		c.tb.Fatalf("seguetest: rollout to %s is %s with %d processes lost and %d quarantined: %s %+v",
			ro.To, ro.Phase, ro.Ledger.Lost, ro.Ledger.Quarantined, ro.Message, ro.Ledger.QuarantinedProcesses)
	}

	return ro
}
