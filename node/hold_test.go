package node_test

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

// Under calls, a rollout holds after its first stage, is resumed twice with one request,
// is paused while it rests, drains go on meanwhile, and it ends where it should.
func TestRolloutWaitsForPeople(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		kinds := []node.Kind{counterKind()}
		c := newNodes(t, node.Config{Kinds: kinds, Shards: 64}, node.Config{Kinds: kinds}, node.Config{Kinds: kinds, Release: "1.0.1"})
		operator := c.Node(0).Admin()
		l := c.startLoad(c.Nodes(), 200)

		r := c.begin(operator, admin.StartRequest{
			To: "1.0.1", Stages: []int{25, 50, 75, 100}, StageMS: admin.StageHold, BakeMS: time.Hour.Milliseconds(),
		})

		if len(r.Warnings) != 1 || !strings.Contains(r.Warnings[0], "the state of 2 nodes of release 1.0.0 will move to 1 of release 1.0.1") {
			t.Errorf("warnings %q, want one about fewer nodes", r.Warnings)
		}

		// at waits until the rollout is in the given phase, with the given number of shards at its release.
		at := func(phase admin.Phase, shards int) {
			t.Helper()
			c.awaitRollout(operator, r, func(r admin.Rollout) bool { return r.Phase == phase && r.Share.At == shards && r.Share.Moving == 0 })
		}

		at(admin.Paused, 16)

		for range 2 {
			if _, err := operator.ResumeRollout(c.ctx, r.Revision, admin.ResumeRequest{RequestID: "once", Actor: "ann", Reason: "looks good"}); err != nil {
				t.Fatal(err)
			}

			at(admin.Paused, 32)
		}

		var events []string

		if err := operator.Events(c.ctx, admin.EventFilter{Types: []string{"rollout.phase"}}, func(e admin.Event) error {
			events = append(events, e.Text)

			return nil
		}); err != nil {
			t.Fatal(err)
		}

		if want := fmt.Sprintf("rollout %d is progressing: resumed by ann: looks good", r.Revision); !slices.Contains(events, want) {
			t.Errorf("the events are %q, want %q among them", events, want)
		}

		// Shards of the old release stay with that release when a node is drained.
		c.drain(operator, c.Node(1).Name().String())

		c.Await("the old node is empty", func() bool {
			rows, err := operator.Owners(c.ctx, admin.OwnerFilter{Node: c.Node(1).Name().String()})

			return err == nil && len(rows) == 0
		})

		for range 2 {
			p, err := operator.PauseRollout(c.ctx, r.Revision, admin.PauseRequest{Actor: "bob"})
			if err != nil || p.Phase != admin.Paused {
				t.Errorf("a pause of a paused rollout = %s, %v", p.Phase, err)
			}
		}

		at(admin.Paused, 32)

		// Those of another node, whose log may be behind.
		c.awaitPage(c.Node(2), "/metrics", http.StatusOK, "\nsegue_rollout{phase=\"paused\"} 1\n", "\nsegue_rollout{phase=\"failed\"} 0\n")

		// A full resume skips the stage at 75%.
		if _, err := operator.ResumeRollout(c.ctx, r.Revision, admin.ResumeRequest{Full: true}); err != nil {
			t.Fatal(err)
		}

		at(admin.Baking, 64)

		if _, err := operator.PauseRollout(c.ctx, r.Revision, admin.PauseRequest{}); !errors.Is(err, segue.ErrRefused) {
			t.Errorf("a pause of a rollout that has moved everything = %v, want %v", err, segue.ErrRefused)
		}

		l.check()
	})
}

// A person pauses a rollout that rests; it does not go on when the rest is over.
func TestPauseInARest(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		kinds := []node.Kind{counterKind()}
		c := newNodes(t, node.Config{Kinds: kinds, Shards: 16}, node.Config{Kinds: kinds, Release: "1.0.1"})
		operator := c.Node(1).Admin()

		r := c.begin(operator, admin.StartRequest{To: "1.0.1", Stages: []int{50, 100}, StageMS: time.Hour.Milliseconds()})

		c.awaitRollout(operator, r, func(ro admin.Rollout) bool {
			return ro.Phase == admin.Gating && ro.Share.At == 8 && strings.Contains(ro.Message, "reached 50%; continuing to 100% at 20")
		})

		p, err := operator.PauseRollout(c.ctx, r.Revision, admin.PauseRequest{Actor: "bob", Reason: "looks odd"})
		if err != nil || p.Phase != admin.Paused || p.Message != "paused by bob: looks odd" {
			t.Errorf("the pause = %s (%s), %v", p.Phase, p.Message, err)
		}

		if a, err := operator.AbortRollout(c.ctx, r.Revision, admin.AbortRequest{}); err != nil || !a.Aborted {
			t.Errorf("the abort = %+v, %v", a, err)
		}

		c.awaitRollout(operator, r, func(ro admin.Rollout) bool { return ro.Phase == admin.RolledBack && ro.Share.At == 0 })
	})
}
