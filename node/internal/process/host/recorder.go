package host

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/clock"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// A Recorder holds a turn whose effects are never applied, and decodes them for tests.
type Recorder struct{ Turn *Turn }

// NewRecorder returns a recorder for the process at address.
func NewRecorder(address string, log *slog.Logger, kinds []*kind.Kind) (Recorder, error) {
	var errs []error
	for _, k := range kinds {
		errs = append(errs, k.Errs...)
	}

	h := New(Standalone(kinds, nil, clock.Boot(), log))

	addr, k, err := h.names.Find(address)
	err = errors.Join(append(errs, err)...)
	if err != nil {
		return Recorder{}, err
	}

	return Recorder{
		&Turn{h: h, p: &process{Content: h.images.NewContent(addr), kind: k}, extras: &turnExtras{rand: rand.New(rand.NewPCG(1, 1))}},
	}, nil
}

// SetNow sets the time of the turn.
func (r Recorder) SetNow(now time.Time) { r.Turn.now = now }

// SetToken sets the fencing token of the turn.
func (r Recorder) SetToken(token segue.Token) { r.Turn.token = token }

// Ended reports whether the turn ended its process.
func (r Recorder) Ended() bool { return r.Turn.ended }

// EachTimer visits the timers that the turn would leave set.
func (r Recorder) EachTimer(visit func(id string, after, period time.Duration, message any)) error {
	for id, set := range r.Turn.extras.set {
		if set == nil || r.Turn.ended {
			continue
		}

		message, err := r.Turn.p.kind.MessageValue(&set.body)
		if err != nil {
			return fmt.Errorf("timer %q: %w", id, err)
		}

		visit(id, set.after, set.period, message)
	}

	return nil
}

// EachSent visits the messages that the turn sent, in order.
func (r Recorder) EachSent(visit func(to string, message any)) error {
	for _, sent := range r.Turn.extras.sent {
		_, k, err := r.Turn.h.names.Find(sent.To)
		if err != nil {
			return err
		}

		message, err := k.MessageValue(&sent.Request.Body)
		if err != nil {
			return fmt.Errorf("message to %s: %w", sent.To, err)
		}

		visit(sent.To, message)
	}

	return nil
}
