// Package dev implements "segue dev": it builds a service, runs it, and replaces it after each edit.
//
// Each build is a node with a release and a data directory of its own. It inherits the listeners
// by takeover, and the state by a rollout. Package devmode configures the nodes.
package dev

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/devmode"
)

// watchEvery is the interval between checks of the source files.
const watchEvery = 250 * time.Millisecond

// Options configure [Run].
type Options struct {
	Package  string   // the service's main package
	Args     []string // the service's command-line arguments
	Reset    bool     // delete the state first
	Out, Err io.Writer
	Notef    func(format string, args ...any) // prints a line
}

// A supervisor runs the builds of one package.
type supervisor struct {
	Options

	compiler *compiler
	space    *workspace
	nodes    []*node  // one for each data directory, oldest first; one node, except during a reload or after a failure
	shown    []string // the addresses that were printed last
}

// Run serves the package until ctx is done. If a build fails, Run reports the failure and waits for the next edit.
func Run(ctx context.Context, o Options) error {
	c, err := newCompiler(ctx, o.Package)
	if err != nil {
		return err
	}

	space, err := openWorkspace(c.dir, o.Reset)
	if err != nil {
		return err
	}
	defer space.close()

	s := &supervisor{Options: o, compiler: c, space: space}
	for _, dir := range space.dataDirs {
		s.nodes = append(s.nodes, stoppedNode(dir))
	}

	for ctx.Err() == nil {
		watched := c.sources(ctx)
		built := watched.stamp()

		if err := s.reload(ctx); err != nil && ctx.Err() == nil {
			s.reportFailure(err)
		}

		s.awaitEdit(ctx, watched, built)
	}

	if err := s.stopAll(); err != nil {
		return fmt.Errorf("%w; the state is in %s", err, space.dir)
	}

	s.notef("stopped; the state is in %s", space.dir)

	return nil
}

func (s *supervisor) notef(format string, args ...any) { s.Notef("segue dev: "+format, args...) }

// serving returns the node that has all the state, or nil if there is none.
func (s *supervisor) serving() *node {
	if len(s.nodes) == 1 && s.nodes[0].running() {
		return s.nodes[0]
	}

	return nil
}

func (s *supervisor) reportFailure(err error) {
	s.notef("%v", err)

	if n := s.serving(); n != nil {
		s.notef("build %d keeps running; waiting for an edit", n.build)
	} else {
		s.notef("the service is not running; waiting for an edit")
	}
}

// awaitEdit returns when the sources differ from those that were built and have settled, or ctx is done.
func (s *supervisor) awaitEdit(ctx context.Context, watched sources, built stamp) {
	current := s.serving()

	for last := built; clock.Pause(ctx, watchEvery); {
		if current != nil && !current.running() {
			s.reportFailure(fmt.Errorf("build %d %w", current.build, current.exitError()))
			current = nil
		}

		now := watched.stamp()
		if now != built && now == last {
			return
		}

		last = now
	}
}

// reload builds the sources and makes the result serve.
func (s *supervisor) reload(ctx context.Context) error {
	s.notef("building %s", s.compiler.path)

	if err := s.compiler.build(ctx, s.space.binary()); err != nil {
		return err
	}

	before, err := devmode.ReadHistory(s.space.history())
	if err != nil {
		return err
	}

	build, err := s.space.nextBuild()
	if err != nil {
		return err
	}

	if old := s.serving(); old != nil {
		err = s.replace(ctx, old, build, before)
	} else {
		err = s.restart(ctx, build)
	}

	after, unread := devmode.ReadHistory(s.space.history())
	for _, change := range after.Since(before) {
		s.notef("%s", change)
	}

	if err := errors.Join(err, unread); err != nil {
		return fmt.Errorf("build %d failed: %w", build, err)
	}

	s.reportSuccess(ctx, s.nodes[0])

	return nil
}

func (s *supervisor) reportSuccess(ctx context.Context, n *node) {
	if lines := addresses(n.report()); !slices.Equal(lines, s.shown) {
		s.shown = lines
		for _, line := range lines {
			s.notef("%s", line)
		}
	}

	for _, reason := range n.problems(ctx) {
		s.notef("warning: %s", reason)
	}

	s.notef("build %d is serving", n.build)
}

// stopAll signals all nodes before it waits for any, so that each keeps its state in its own data directory
// instead of handing it to another node.
func (s *supervisor) stopAll() error {
	running := slices.DeleteFunc(slices.Clone(s.nodes), func(n *node) bool { return !n.running() })
	for _, n := range running {
		n.terminate()
	}

	var errs []error
	for _, n := range running {
		errs = append(errs, n.awaitExit())
	}

	return errors.Join(errs...)
}
