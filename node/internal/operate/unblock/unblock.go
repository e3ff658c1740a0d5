// Package unblock names the hung handlers that keep shards from moving, and abandons one for an
// operator. Package recall abandons them by itself, but only if that loses no acknowledged write.
package unblock

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/internal/text/phrase"
	"github.com/segue-cluster/segue/node/internal/core/lifecycle"
	"github.com/segue-cluster/segue/node/internal/operate/health"
	"github.com/segue-cluster/segue/node/internal/process/host"
	"github.com/segue-cluster/segue/node/internal/storage/recall"
)

// source is the name under which nodes announce blocked moves. It is part of the wire format.
const source = "moves"

const (
	hungAfter  = 10 * time.Second // a shorter turn is neither named nor abandoned
	maxQuoted  = 300              // longest address in a suggested command; a truncated one could name another process
	checkEvery = time.Second      // interval between searches for resets that wait for a hung turn
)

// A Service handles the hung turns of one node.
type Service struct {
	Host      *host.Host
	Lifecycle *lifecycle.State
	Rescuer   *recall.Rescuer
	Monitor   *health.Monitor
	Log       *slog.Logger
}

func (s *Service) hung() []handoff.StuckTurn { return s.Host.Driver().Stuck(hungAfter) }

// Source returns the check through which the Monitor tells other nodes about hung turns that block moves.
func (s *Service) Source() health.Source { return health.Source{Name: source, Stalled: s.stalled} }

// Explain appends to message a description of the hung turn, if any, that blocks a move on some node.
func (s *Service) Explain(message string) string {
	stall := s.Monitor.Stall(source)
	if stall == "" || message == "" {
		return message + stall
	}

	return message + "; " + stall
}

// stalled describes the hung turns in shards that have to move, or returns "".
func (s *Service) stalled(context.Context, time.Duration) string {
	turns := slices.DeleteFunc(s.hung(), func(t handoff.StuckTurn) bool { return !t.Blocks })
	if len(turns) == 0 {
		return ""
	}

	slices.SortFunc(turns, func(a, b handoff.StuckTurn) int { return cmp.Compare(a.Process.String(), b.Process.String()) })

	waiting := "a move is waiting for " + phrase.Plural(len(turns), "stuck handler", "stuck handlers")

	i := slices.IndexFunc(turns, s.hasNoCopy)
	if i < 0 {
		return fmt.Sprintf("%s; %s will continue from its last acknowledged state", waiting, phrase.Argument(turns[0].Process.String()))
	}

	process := phrase.Argument(turns[i].Process.String())
	if len(process) > maxQuoted {
		return waiting + `; "segue trouble" names them, and "segue processes reset --force" gives one up`
	}

	return fmt.Sprintf("%s; to give up a process that has no copy, and discard its state: segue processes reset --force %s",
		waiting, process)
}

func (s *Service) hasNoCopy(t handoff.StuckTurn) bool {
	w := s.Rescuer.Writer

	return t.Writes && t.Mirror.Node.IsZero() && (w == nil || w.Policy.Of(t.Process.Kind) == handoff.Volatile)
}

// Run abandons each hung turn for which a reset waits, until ctx is done.
func (s *Service) Run(ctx context.Context) {
	if s.Lifecycle.Wait(ctx) != nil {
		return
	}

	for clock.Pause(ctx, checkEvery) {
		if s.Lifecycle.Moment().Lease { // without a lease the reset could not start, and a loss would be recorded
			s.abandon(slices.DeleteFunc(s.hung(), func(t handoff.StuckTurn) bool { return !t.Discard }))
		}
	}
}

func (s *Service) abandon(turns []handoff.StuckTurn) {
	records := s.Rescuer.Records(turns, nil) // recover the state if a copy exists, in case the reset fails

	for i := range turns {
		if t := &turns[i]; s.Rescuer.Abandon(t, records[t.Turn]) {
			s.Log.Warn("abandoned a stuck handler and its state for a reset", "process", t.Process.String())
		}
	}
}
