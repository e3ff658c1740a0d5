//go:build scenarios

package rollout_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

const thirdRelease = "1.0.2"

// failsBeforeMoving makes an automatic rollout wait for its hook, which then rejects it.
func failsBeforeMoving(cfg *node.Config, _ *http.Server) {
	cfg.AutoRollout = true
	cfg.RolloutHooks.BeforeMove.Func = func(context.Context, admin.HookCall) error {
		time.Sleep(time.Second)

		return errors.New("no such table")
	}
}

func (s *site) isRejected(n *testcluster.Node) bool {
	err := n.Ready(s.t.Context())

	return err != nil && strings.Contains(err.Error(), "deploy another release")
}

// expectOnly requires that one release answers all requests to a node, from now until a condition holds.
func (s *site) expectOnly(release string, n *testcluster.Node, until func() bool) {
	s.t.Helper()

	for client := 0; client < clients || !until(); client++ {
		if got := s.get(n, "/", client%clients); got != release || client > 100*clients {
			s.t.Fatalf("request %d to %s is served by %q, want %s", client, n.Name(), got, release)
		}

		s.Advance(10 * time.Millisecond)
	}
}

func TestReleaseThatNeverGetsAStageAnswersNoClient(t *testing.T) {
	t.Parallel()

	simulate(t, func(s *site) {
		for range 2 { // the second node joins after the rejection, like one that is restarted
			n := s.launch(newRelease, failsBeforeMoving)
			s.Advance(0)
			s.expectOnly(oldRelease, n, func() bool { return s.isRejected(n) })
			s.expectOnly(oldRelease, n, func() bool { return true })
		}
	})
}

func TestLeftoverOfARejectedReleaseFollowsLaterRollouts(t *testing.T) {
	t.Parallel()

	simulate(t, func(s *site) {
		leftover := s.start(newRelease)
		s.rollOut(50, 100)
		s.abort()

		s.start(thirdRelease)
		s.settle(s.old[0].Admin().StartRollout(s.t.Context(), admin.StartRequest{To: thirdRelease, Stages: []int{50, 100}, StageMS: admin.StageHold}))

		seen := map[string]bool{}

		for client := range clients {
			got, want := s.get(leftover, "/", client), s.get(s.old[0], "/", client)
			if got != want {
				s.t.Fatalf("client %d gets release %s from the rejected node, and %s from an old one", client, got, want)
			}

			seen[got] = true
		}

		if !seen[oldRelease] || !seen[thirdRelease] {
			s.t.Errorf("the clients reach %v, want both releases of the rollout", seen)
		}

		s.settle(s.old[0].Admin().ResumeRollout(s.t.Context(), 2, admin.ResumeRequest{}))
		s.expectOnly(thirdRelease, leftover, func() bool { return true })
	})
}

func TestRejectedNodeDoesNotStandInForAnUnreachableRelease(t *testing.T) {
	t.Parallel()

	simulate(t, func(s *site) {
		n := s.launch(newRelease, failsBeforeMoving)
		s.Await("the release is rejected", func() bool { return s.isRejected(n) })

		s.Partition(n)
		s.Advance(11 * time.Second) // the links have timed out

		resp, err := n.Request(s.t.Context(), http.MethodGet, target(n, "/"), "")
		fleettest.Must(s.t, err)

		if resp.Status != http.StatusServiceUnavailable || resp.Header.Get("Retry-After") == "" {
			s.t.Errorf("the node answered %+v, want status 503", resp)
		}

		time.AfterFunc(time.Second, s.Heal)
		s.expectOnly(oldRelease, n, func() bool { return true }) // the first request waits
	})
}

func TestRejectedReleaseServesClientsOnlyOnceAllowed(t *testing.T) {
	t.Parallel()

	simulate(t, func(s *site) {
		n := s.launch(newRelease, failsBeforeMoving)
		s.Await("the release is rejected", func() bool { return s.isRejected(n) })

		for _, old := range slices.Backward(s.old) {
			s.MustStop(old)
		}

		resp, err := n.Request(s.t.Context(), http.MethodGet, target(n, "/"), "")
		if err != nil || resp.Status != http.StatusServiceUnavailable {
			s.t.Errorf("the node answered %+v, %v, want status 503", resp, err)
		}

		_, err = n.Admin().AllowRelease(s.t.Context(), newRelease)
		fleettest.Must(s.t, err)
		s.expectOnly(newRelease, n, func() bool { return true })
	})
}

// The nodes of the undone release are the only ready ones until its hook has run, so they get all clients.
func TestUndoServesClientsBeforeItsTargetIsReady(t *testing.T) {
	t.Parallel()

	automatic := func(cfg *node.Config, _ *http.Server) { cfg.AutoRollout = true }

	simulate(t, func(s *site) {
		undone := s.launch(newRelease, automatic, func(cfg *node.Config, _ *http.Server) {
			cfg.RolloutHooks.AfterRollback.Func = func(context.Context, admin.HookCall) error {
				time.Sleep(30 * time.Second)

				return nil
			}
		})
		s.AwaitWithin(30*time.Minute, "the release is ready", func() bool { return undone.Ready(s.t.Context()) == nil })

		for _, old := range slices.Backward(s.old) {
			s.MustStop(old)
		}

		s.Advance(20 * time.Second)

		previous := s.launch(oldRelease, automatic)
		s.Advance(settleTime)

		if previous.Ready(s.t.Context()) == nil {
			s.t.Fatal("the previous release is ready before the hook has run")
		}

		s.expectOnly(oldRelease, undone, func() bool { return previous.Ready(s.t.Context()) == nil })
	})
}

// The routes of a node that cannot join may be all that tells an operator why.
func TestNodeThatFindsNoClusterServesItself(t *testing.T) {
	t.Parallel()

	simulate(t, func(s *site) {
		n := s.launch(newRelease, findsNoCluster)
		s.Advance(10 * time.Second)

		if resp, err := n.Request(s.t.Context(), http.MethodGet, target(n, "/"), ""); resp.Status != http.StatusServiceUnavailable {
			s.t.Errorf("while it may yet find a cluster, the node answered %+v, %v; want status 503", resp, err)
		}

		s.Advance(5 * time.Second)
		s.expectOnly(newRelease, n, func() bool { return true })
	})
}

func findsNoCluster(cfg *node.Config, _ *http.Server) {
	cfg.Join, cfg.Expect = []string{"10.9.9.9:7946"}, 3
}

// The request waits for longer than the server's timeouts.
func TestWaitDoesNotUseUpTheTimeoutsOfARequest(t *testing.T) {
	t.Parallel()

	simulate(t, func(s *site) {
		n := s.launch(newRelease, findsNoCluster, route("POST /count", func(w http.ResponseWriter, r *http.Request) {
			size, _ := io.Copy(io.Discard, r.Body)
			fmt.Fprint(w, size)
		}))
		s.Advance(25 * time.Second) // it begins to serve itself 5 s later

		resp, err := n.Request(s.t.Context(), http.MethodPost, target(n, "/count"), strings.Repeat("x", 20_000))
		if err != nil || resp.Body != "20000" {
			s.t.Errorf("the node answered %+v, %v, want the size of the whole body", resp, err)
		}
	})
}
