package replay

import (
	"context"
	"errors"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node/internal/core/codec"
	"github.com/segue-cluster/segue/node/internal/core/image"
	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/process/host"
	"github.com/segue-cluster/segue/node/internal/release/answers"
)

// The messages of replays that only create a process. They are part of the wire format.
const (
	InitMessage = "$init"
	LoadMessage = "$load"
)

// InitName returns the name of a kind's Init in a report.
func InitName(kindName string) string { return kindName + ".Init" }

// LoaderName returns the name of a kind's loader in a report.
func LoaderName(kindName string) string { return kindName + ".Loader" }

// Refusal returns why a kind must not run a replay, "" if it may.
func Refusal(k *kind.Kind, t *Replay) string {
	switch name := t.Message.Name; {
	case t.Loads && k.Load == nil:
		return "it has no loader"
	case t.Loads && !k.PureLoader:
		return "the kind does not declare node.PureLoader"
	case name == InitMessage && !k.Pure:
		return "the kind does not declare node.Pure"
	case name == InitMessage, name == LoadMessage:
		return ""
	case k.Handlers[name] == nil:
		return "it has no such handler"
	default:
		return Untriable(k, k.Handlers[name])
	}
}

// Inits lists the kinds that declare an Init.
func (r *Runner) Inits() (list []string) {
	for name, k := range r.kinds.Kinds {
		if k.HasInit {
			list = append(list, name)
		}
	}

	return list
}

// start creates the process for a replay that has no record, from the kind's loader or Init. If c is nil, the replay
// has ended with outcome o.
func (x *replayRun) start(ctx context.Context) (c *image.Content, o answers.Outcome) {
	content := x.runner.images.NewContent(x.addr)

	var err error = segue.ErrNotFound

	if x.replay.Loads {
		ctx, cancel := context.WithTimeout(ctx, replayTimeout)
		defer cancel()

		ctx, called := host.ReplayContext(ctx, x.addr)
		content.State, err = x.kind.Load(ctx, x.addr.Key)

		if called() {
			return nil, answers.Outcome{Skipped: callsOthers}
		}
	}

	switch {
	case err == nil:
	case !errors.Is(err, segue.ErrNotFound):
		return nil, x.failure(err)
	case x.replay.Message.Name == LoadMessage, x.handler != nil && x.handler.Query:
		return nil, answers.Outcome{Error: string(segue.ErrNotFound.Code()), Detail: codec.Clip(err.Error())}
	default:
		content.State = x.kind.Init(x.addr.Key)
	}

	return &content, o
}
