package dev

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/cluster/membership"
	"github.com/segue-cluster/segue/internal/devmode"
)

const (
	pollEvery   = 25 * time.Millisecond
	stepTimeout = time.Minute // limits each step of a reload
	actor       = "segue dev"
)

// A finalError ends a [node.until] at once.
type finalError struct{ error }

// until repeats check until it succeeds or returns a [finalError], the node exits, or the time runs out.
func (n *node) until(ctx context.Context, goal string, check func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()

	for {
		err := check(ctx)

		switch {
		case !n.running():
			return fmt.Errorf("it %w", n.exitError())
		case err == nil, errors.As(err, new(finalError)):
			return err
		case !clock.Pause(ctx, pollEvery):
			return fmt.Errorf("failed to %s within %v: %w", goal, stepTimeout, err)
		}
	}
}

// restart runs a build on the stored state. If an interrupted reload left several data directories, their state is
// moved into the newest.
func (s *supervisor) restart(ctx context.Context, build int) error {
	if err := s.stopAll(); err != nil {
		s.notef("%v", err)
	}

	if len(s.nodes) == 0 {
		s.nodes = []*node{stoppedNode(s.space.dataDir(build))}
	}

	err := s.startAll(ctx, build)
	for err == nil && len(s.nodes) > 1 {
		err = s.retire(ctx, s.nodes[0], s.nodes[len(s.nodes)-1])
	}

	if err != nil {
		return errors.Join(err, s.stopAll())
	}

	return nil
}

func (s *supervisor) startAll(ctx context.Context, build int) error {
	for i, stopped := range s.nodes {
		n, err := s.start(build, stopped.dir)
		if err != nil {
			return err
		}

		s.nodes[i] = n

		if err := n.until(ctx, "start", n.started); err != nil {
			return err
		}
	}

	newest := s.nodes[len(s.nodes)-1]

	return newest.until(ctx, "become ready", newest.ready)
}

// replace moves the listeners and the state from a running node to a new build. If the move fails, it removes the
// new node and resets the file with the builds' schema history to before. If the new node cannot be removed, the
// history is kept, because that node may hold state in the new schemas.
func (s *supervisor) replace(ctx context.Context, old *node, build int, before devmode.History) error {
	next, err := s.start(build, s.space.dataDir(build))
	if err != nil {
		return err
	}

	s.nodes = append(s.nodes, next)
	err = next.until(ctx, "become ready", next.ready)

	ctx = context.WithoutCancel(ctx) // ignore Ctrl-C from here on, so that the state is not left split between two nodes
	if err == nil {
		err = next.until(ctx, "move the state", old.rollOutTo(next))
	}

	if err == nil {
		err = s.retire(ctx, old, next)
		if err != nil {
			err = errors.Join(err, s.stopAll())
		}

		return err
	}

	if kept := s.retire(ctx, next, old); kept != nil {
		return errors.Join(err, kept, s.stopAll())
	}

	return errors.Join(err, before.Write(s.space.history()))
}

func (n *node) started(context.Context) error {
	if n.report().admin == "" {
		return errors.New("the program has not run a Segue node")
	}

	return nil
}

// ready succeeds once the node has the listeners. It returns a [finalError] if the node cannot take the state.
func (n *node) ready(ctx context.Context) error {
	if err := n.started(ctx); err != nil || n.report().ready {
		return err
	}

	members, _ := n.members(ctx) // on an error, the node's last reported status is returned below
	for _, m := range members {
		for _, f := range m.Flags {
			if n.is(m) && f.Code == string(membership.Incompatible) {
				return finalError{fmt.Errorf(`%s; "segue dev --reset" starts without the state`, f.Text)}
			}
		}
	}

	return errors.New(n.report().status)
}

// rollOutTo returns a check for [node.until] that starts, polls and finalizes a rollout from n to next. Until all
// shards have moved, n mirrors them, so that it can serve them again if next crashes.
func (n *node) rollOutTo(next *node) func(context.Context) error {
	var revision segue.Revision

	return func(ctx context.Context) error {
		c, err := n.client()
		if err != nil {
			return err
		}
		defer c.Close()

		var r admin.Rollout

		if revision == 0 {
			r, err = c.StartRollout(ctx, admin.StartRequest{
				To: next.release(), RequestID: next.release(), Actor: actor, Stages: []int{100}, Supersede: true, NoPacing: true,
				BakeMS: admin.DefaultBake.Milliseconds(), AcceptPauseMS: admin.MaxPause.Milliseconds(),
				MaxQuarantined: new(0), OverBudget: admin.OverBudgetAbort,
			})
			revision = r.Revision
		} else {
			r, err = c.Rollout(ctx, revision)
		}

		switch {
		case errors.Is(err, segue.ErrRefused):
			return finalError{err}
		case err != nil, r.Phase == admin.Completed:
			return err
		case r.Phase.Ended():
			return finalError{rolloutError(&r)}
		case r.Phase == admin.Baking:
			_, err = c.FinalizeRollout(ctx, revision)
		}

		return errors.Join(fmt.Errorf("the rollout is %s", r.Phase), err)
	}
}

func rolloutError(r *admin.Rollout) error {
	reasons := []string{r.Message}
	if held := slices.Concat(r.Ledger.QuarantinedProcesses, r.Ledger.Held); len(held) > 0 {
		reasons = append(reasons, strings.TrimSpace(held[0].Process+" "+held[0].Reason))
	}

	return fmt.Errorf("the state did not move: %s", strings.Join(reasons, ": "))
}

// retire moves the shards and the Raft vote of old to heir, stops old and deletes its data directory. It requests
// the leave through the admin API before it sends SIGTERM, because the user's program may not handle that signal.
func (s *supervisor) retire(ctx context.Context, old, heir *node) error {
	if err := heir.until(ctx, "move all state to one node", func(ctx context.Context) error { return heir.dismiss(ctx, old) }); err != nil {
		return err
	}

	old.terminate()

	if err := old.awaitExit(); err != nil {
		s.notef("%v", err)
	}

	return s.discard(old)
}

// dismiss succeeds once n leads and the other node has neither shards nor a vote. Until then, it requests the
// other node's removal and returns an error.
func (n *node) dismiss(ctx context.Context, other *node) error {
	c, err := n.client()
	if err != nil {
		return err
	}
	defer c.Close()

	members, err := c.Members(ctx)
	if err != nil {
		return err
	}

	for _, m := range members {
		if !other.is(m) || (m.Shards == 0 && m.Raft == admin.RaftNone) {
			continue
		}

		switch running := other.running(); {
		case running && !m.Draining:
			_, err = c.Leave(ctx, m.ID.String())
		case !running && m.Shards == 0:
			// Fence an exited node only once it owns no shards. Until mirrors have taken them over, its data
			// directory may hold the only copy.
			_, err = c.ForceLeave(ctx, m.ID.String())
		}

		return errors.Join(fmt.Errorf("%s still has %d shards and the role %s", m.Node, m.Shards, m.Raft), err)
	}

	if !slices.ContainsFunc(members, func(m admin.Member) bool { return n.is(m) && m.Raft == admin.RaftLeader }) {
		return errors.New("the node is not the leader yet")
	}

	return nil
}

// discard deletes the directory of a node that holds no state.
func (s *supervisor) discard(n *node) error {
	s.nodes = slices.DeleteFunc(s.nodes, func(other *node) bool { return other == n })

	// The rename is atomic, so no later start finds half a directory.
	if err := os.Rename(n.dir, s.space.trash()); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("failed to remove a data directory: %w", err)
	}

	return os.RemoveAll(s.space.trash())
}
