//go:build scenarios

package swarm_test

import (
	"math/rand/v2"

	"github.com/segue-cluster/segue/node"
)

// An evolution has the serials of the releases that first change the messages of accounts.
type evolution struct {
	renamed int // the handler of timers has another name
	notices int // a notice, which earlier releases lack, precedes each echo
}

func drawEvolution(seed uint64) evolution {
	const never = 1 << 20

	r := rand.New(rand.NewPCG(seed, 1<<32))

	return evolution{renamed: pick(r, 1, 1, 2, never), notices: pick(r, 1, 1, 2, never)}
}

// A notice changes nothing. If its release is withdrawn it becomes a dead letter, and the echo
// behind it must still arrive.
type notice struct{}

const noticeName = "notice"

// relay returns the function by which an account of a release sends an echo.
func (e evolution) relay(r release) func(*node.Turn, post) error {
	return func(t *node.Turn, m post) error {
		if r.serial >= e.notices {
			if err := t.Send(m.To, notice{}); err != nil {
				return err
			}
		}

		return t.Send(m.To, post{ID: m.ID + echoSuffix, Down: m.Down})
	}
}

// declared returns the options of the handlers that relay. The gate "answers" notices the notices.
func (e evolution) declared(r release, more ...node.MessageOption) []node.MessageOption {
	if r.serial >= e.notices {
		return append(more, node.Changed("A notice precedes each echo.", "sends"))
	}

	return more
}

// evolvingHandlers returns the handlers of an account that differ between releases.
func evolvingHandlers[S any](e evolution, r release) []node.KindOption {
	relay := e.relay(r)
	onTimer := func(t *node.Turn, _ *S, m forward) (struct{}, error) {
		if err := downUntil(t, m.Down.Timer); err != nil {
			return struct{}{}, err
		}

		return struct{}{}, relay(t, post(m))
	}

	handlers := []node.KindOption{node.On("forward", onTimer, e.declared(r)...)}
	if r.serial >= e.renamed {
		handlers[0] = node.On("pass-on", onTimer, e.declared(r, node.RenamedFrom("forward"))...)
	}

	if r.serial >= e.notices {
		handlers = append(handlers, node.On(noticeName, func(*node.Turn, *S, notice) (struct{}, error) { return struct{}{}, nil }))
	}

	return handlers
}
