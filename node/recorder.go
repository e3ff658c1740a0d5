package node

import (
	"log/slog"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/process/host"
)

// A TurnRecorder provides a [Turn] without a node, and reports its effects instead of applying
// them. Tests normally use it through seguetest.NewTurn.
//
// Unsupported: only Segue's own packages may use it.
type TurnRecorder struct{ r host.Recorder }

// NewTurnRecorder returns a recorder for the process at address. The kinds must include that of
// the process and those that it sends to. The logger is required.
//
// Unsupported: only Segue's own packages may use it.
func NewTurnRecorder(address string, log *slog.Logger, kinds ...Kind) (*TurnRecorder, error) {
	r, err := host.NewRecorder(address, log, definitions(kinds))
	if err != nil {
		return nil, err
	}

	return &TurnRecorder{r}, nil
}

// Turn returns the turn to pass to handlers.
func (t *TurnRecorder) Turn() *Turn { return (*Turn)(t.r.Turn) }

// SetNow sets the result of [Turn.Now].
func (t *TurnRecorder) SetNow(now time.Time) { t.r.SetNow(now) }

// SetToken sets the result of [Turn.Token].
func (t *TurnRecorder) SetToken(token segue.Token) { t.r.SetToken(token) }

// Ended reports whether [Turn.End] was called.
func (t *TurnRecorder) Ended() bool { return t.r.Ended() }

// EachTimer visits the timers that are set. It fails if a message cannot be decoded.
func (t *TurnRecorder) EachTimer(visit func(id string, after, period time.Duration, message any)) error {
	return t.r.EachTimer(visit)
}

// EachSent visits the sent messages in order. It fails if a message cannot be decoded.
func (t *TurnRecorder) EachSent(visit func(to string, message any)) error { return t.r.EachSent(visit) }
