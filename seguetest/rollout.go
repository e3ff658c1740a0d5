package seguetest

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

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

// CompareAnswers runs the messages that the test has sent so far on copies of all processes, both in the current
// release and in the given one, and compares the outcomes, as the gate "answers" does. Nothing moves. It fails the
// test on an unexpected difference, or if nothing could be compared. For other outcomes, use
// [admin.Client.Rehearse].
func (c *Cluster) CompareAnswers(release string) admin.Answers {
	c.tb.Helper()

	var r admin.Rehearsal

	c.Eventually(func() (err error) {
		r, err = c.Admin().Rehearse(c.tb.Context(), admin.RehearsalRequest{To: release, Values: true}, nil)
		if errors.Is(err, segue.ErrRefused) {
			c.tb.Fatalf("seguetest: rehearse %s: %v", release, err)
		}

		if err == nil && len(r.Unfinished) > 0 {
			err = errors.New(r.Unfinished[0])
		}

		return err
	})

	if r.Answers.Verdict == admin.AnswersPass {
		return *r.Answers
	}

	lines := []string{r.Answers.Summary}

	for _, d := range r.Answers.Differences {
		if e := d.Example; e != nil && d.Status == admin.DifferenceUnexpected {
			lines = append(lines, fmt.Sprintf("%s(%s) on %q: %s is %s, was %s", d.Handler, e.Message, e.Key, d.Field, e.New, e.Old))
		}
	}

	c.tb.Fatalf("seguetest: answers of release %s: %s", release, strings.Join(lines, "\n"))

	return *r.Answers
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
		if p, ok := errors.AsType[*admin.ProblemError](err); ok &&
			(p.Problem.RetryAfter > 0 || p.Problem.Status == http.StatusGatewayTimeout) {
			return err
		}

		return nil
	})

	if err != nil {
		c.tb.Fatalf("seguetest: start rollout: %v", err)
	}

	ro = c.WaitRollout(ro.Revision)
	if (ro.Phase != admin.Completed && ro.Phase != admin.Baking) || ro.Ledger.Lost > 0 || ro.Ledger.Quarantined > 0 {
		c.tb.Fatalf("seguetest: rollout to %s is %s with %d processes lost and %d quarantined: %s %+v",
			ro.To, ro.Phase, ro.Ledger.Lost, ro.Ledger.Quarantined, ro.Message, ro.Ledger.QuarantinedProcesses)
	}

	return ro
}
