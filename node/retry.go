package node

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// A RetryPolicy says how often a timer or a sent message runs if its turn fails.
// With the zero value it runs ten times within about eight minutes.
type RetryPolicy struct {
	// Attempts limits the runs, including the first. After the last, the message becomes a
	// dead letter of the process that ran it. Default 10.
	Attempts int
	// Delay is the wait after the first failure. It doubles after each further one, and jitter
	// shortens it by up to a fifth. Default 1 s, or MaxDelay if that is shorter.
	Delay time.Duration
	// MaxDelay limits the wait. Default 5 min, or Delay if that is longer.
	MaxDelay time.Duration
}

// Retry sets the policy for a timer or a message from [Turn.Send] whose turn fails. Without it, the kind's [DefaultRetry] or the zero
// policy applies. An error that the kind declares is an answer, and is not retried. Nor is a call, whose caller receives the error.
//
// A failed turn is undone, but its effects on other systems repeat; set Attempts to 1 if they must not. A pending retry is part of the
// process and moves with it. Other messages run meanwhile, including later ones from the same sender. Canceling or replacing a timer also
// cancels its retry.
func Retry(p RetryPolicy) MessageOption {
	return func(e *evolution) { e.retry = &p }
}

// DefaultRetry is [Retry] for each handler of the kind that has no policy of its own.
func DefaultRetry(p RetryPolicy) KindOption {
	return func(k *Kind) {
		var err error
		k.def.Retry, err = p.resolve()
		if err != nil {
			k.def.Errs = append(k.def.Errs, fmt.Errorf("kind %s: DefaultRetry: %w", k.def.Name, err))
		}
	}
}

// retryOf returns the policy that a handler declares, or nil.
func (e *evolution) retryOf(k *Kind, h *kind.Handler) *kind.RetryPolicy {
	if e.retry == nil {
		return nil
	}

	p, err := e.retry.resolve()
	if h.Query {
		err = errors.New("queries are not retried; remove the option, or use node.Declare or node.On")
	}

	if err != nil {
		k.def.Errs = append(k.def.Errs, fmt.Errorf("kind %s, message %q: Retry: %w", k.def.Name, h.Name, err))
	}

	return p
}

// resolve validates p and applies the defaults.
func (p RetryPolicy) resolve() (*kind.RetryPolicy, error) {
	switch {
	case p.Attempts < 0 || p.Delay < 0 || p.MaxDelay < 0:
		return nil, fmt.Errorf("policy %+v has a negative value; use 0 for the default", p)
	case p.MaxDelay > 0 && p.MaxDelay < p.Delay:
		return nil, fmt.Errorf("MaxDelay %v is shorter than Delay %v", p.MaxDelay, p.Delay)
	}

	usual := kind.DefaultRetry()
	most := cmp.Or(p.MaxDelay, max(p.Delay, usual.MaxDelay))

	return &kind.RetryPolicy{
		Attempts: cmp.Or(p.Attempts, usual.Attempts), Delay: cmp.Or(p.Delay, min(usual.Delay, most)), MaxDelay: most,
	}, nil
}
