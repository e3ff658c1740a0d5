package node

import (
	"context"
	"fmt"
	"reflect"
	"time"

	"github.com/segue-cluster/segue/node/internal/core/kind"
)

// A Reason says why a process is deactivated.
type Reason string

// The reasons for deactivation.
const (
	// ReasonMoved means that the process continues on another node.
	ReasonMoved = Reason(kind.Moved)
	// ReasonEnded means that a handler called [Turn.End].
	ReasonEnded = Reason(kind.Ended)
	// ReasonExpired means that the timeout of [ExpireIdle] passed.
	ReasonExpired = Reason(kind.Expired)
	// ReasonReset means that a failed turn or an operator discarded or replaced the state.
	ReasonReset = Reason(kind.Reset)
	// ReasonStopped means that the node stopped while it had the process.
	ReasonStopped = Reason(kind.Stopped)
)

// OnActivate ties goroutines and connections to a process. The hook runs on the node that
// executes the process: before its first handler, and as soon as it arrives by a handoff, failover
// or checkpoint, within the limit of [MaxActivations]. It never runs for a mirror or a rehearsal.
//
// The hook runs as a turn, so it must not wait for a call to its own process. It may read the
// state and set fields tagged `msgpack:"-"`; its goroutines must use [Call] instead. If it fails
// or panics, ctx is canceled, calls fail with [segue.ErrStartFailed], and it is tried again.
//
// When the process stops running on this node, ctx is canceled. Then deactivate, which may be nil, is called
// exactly once: after the last handler, before the next activation on this node, and before [Node.Run] returns. It
// may read the state only for [ReasonEnded] and [ReasonExpired]. For those two reasons, the process does not move
// to another node until deactivate has returned, for up to five minutes or until a drain is about to time out. For
// other reasons, the next node does not wait. After a crash, deactivate is not called.
//
// The hook itself may be what crashed a node. After a crash, each attempt to run it is therefore first recorded in
// the process's mirror and store. If it keeps crashing nodes, it is disabled for that process until another
// release runs it.
func OnActivate[S any](hook func(ctx context.Context, key string, state *S) (deactivate func(Reason), err error)) KindOption {
	return func(k *Kind) {
		k.checkHook("OnActivate", reflect.TypeFor[*S](), hook == nil || k.def.Activate != nil)

		k.def.Activate = func(ctx context.Context, key string, state any) (func(kind.Reason), error) {
			deactivate, err := hook(ctx, key, state.(*S))
			if deactivate == nil {
				return nil, err
			}

			return func(r kind.Reason) { deactivate(Reason(r)) }, err
		}
	}
}

// MaxActivations limits how many [OnActivate] hooks of the kind a node runs at once when many
// processes arrive, as after a restart. The default is 256. The other processes wait, and so do
// their timers. A call or sent message activates its process at once, even beyond the limit, so a
// hook may call other processes.
func MaxActivations(n int) KindOption {
	return func(k *Kind) {
		k.def.MaxActivations = n
		if n <= 0 {
			k.def.Errs = append(k.def.Errs, fmt.Errorf("kind %s: MaxActivations is %d, want a positive number", k.def.Name, n))
		}
	}
}

// Loader fetches the state of a process that does not exist, for its first message or query, and
// for a reset. It runs as a turn on the owner, and ctx has the caller's deadline.
//
// Return [segue.ErrNotFound] if there is nothing to load: a query then fails with that error,
// and any other message starts from [Init]. An error declared with [Errors] is the caller's answer.
// Any other error or panic fails the call with [segue.ErrStartFailed], and the next call loads again.
func Loader[S any](load func(ctx context.Context, key string) (S, error)) KindOption {
	return func(k *Kind) {
		k.checkHook("Loader", reflect.TypeFor[*S](), load == nil || k.def.Load != nil)

		k.def.Load = func(ctx context.Context, key string) (any, error) {
			state, err := load(ctx, key)

			return &state, err
		}
	}
}

// ExpireIdle ends a process, as [Turn.End] does, when it has handled no call, query or sent message for the
// timeout. Its own timers do not keep it alive. Idle time carries over moves and clean restarts, and downtime does
// not count. After a crash the timeout restarts, because the time of the last query is not stored.
//
// During its rollout, a release expires only what the previous one would have. To shorten the timeout or to introduce one, add
// [ExpiryChanged].
func ExpireIdle(timeout time.Duration) KindOption {
	return func(k *Kind) {
		k.def.IdleTimeout = timeout
		if timeout <= 0 {
			k.def.Errs = append(k.def.Errs, fmt.Errorf("kind %s: idle timeout %v, want a positive duration", k.def.Name, timeout))
		}
	}
}

// ExpiryChanged declares that this release intentionally expires processes earlier than the previous one, so that they do not
// fail the gate "errors". As with [Changed], the declaration has no effect between two releases that both make it with the same reason.
func ExpiryChanged(why string) KindOption {
	return func(k *Kind) {
		k.def.ExpiryChange = why
		if why == "" {
			k.def.Errs = append(k.def.Errs, fmt.Errorf("kind %s: ExpiryChanged needs a reason", k.def.Name))
		}
	}
}

func (k *Kind) checkHook(name string, state reflect.Type, nilOrRepeated bool) {
	if state != k.def.StateType {
		k.def.Errs = append(k.def.Errs, fmt.Errorf("kind %s: its %s takes %v, but the state type is %v",
			k.def.Name, name, state, k.def.StateType))
	}

	if nilOrRepeated {
		k.def.Errs = append(k.def.Errs, fmt.Errorf("kind %s: %s is nil or given twice", k.def.Name, name))
	}
}
