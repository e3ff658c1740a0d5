package hooks

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/text/scrub"
	"github.com/segue-cluster/segue/node/internal/core/ahead"
)

// An Action is what a hook does: call Func, post to URL, or both in that order.
type Action struct {
	Func func(context.Context, admin.HookCall) error
	URL  string
}

// describe returns the action as the ledger shows it. It omits the URL's path, which often contains a secret.
func (a Action) describe() string {
	switch {
	case a.URL == "":
		return "function"
	case a.Func == nil:
		return scrub.Origin(a.URL)
	}

	return "function, " + scrub.Origin(a.URL)
}

// run makes one attempt. It returns when ctx is done, even if the function does not.
func (a Action) run(ctx context.Context, call admin.HookCall, tokenFile string) error {
	if a.Func != nil {
		done := make(chan error, 1)

		go func() {
			err := errors.New("the function exited its goroutine")

			defer func() {
				if p := recover(); p != nil {
					err = permanentError{fmt.Errorf("panic: %v", p)}
				}

				done <- err
			}()

			err = a.Func(ahead.WithinHook(ctx), call)
		}()

		select {
		case err := <-done:
			if err != nil {
				return err
			}
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}

	if a.URL == "" {
		return nil
	}

	attempt := call.Attempt
	// All attempts have the same body, because an endpoint may refuse an idempotency key that is reused with
	// another one. A header carries the real attempt number.
	call.Attempt = 1

	body, err := json.Marshal(call)
	if err != nil {
		return fmt.Errorf("encode the call: %w", err)
	}

	if err := HookEndpoint(a.URL, tokenFile).post(ctx, call.Key, attempt, body); err != nil {
		return fmt.Errorf("POST %s: %w", scrub.Origin(a.URL), err)
	}

	return nil
}
