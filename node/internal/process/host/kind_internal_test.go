package host

import (
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node/internal/core/kind"
)

func testKind[S any](state *schema.Kind[S], options ...func(*kind.Kind)) kind.Kind {
	k := kind.New(state)
	for _, o := range options {
		o(&k)
	}

	return k
}

// testOn adds a handler. The optional steps are those of the message, then those of the reply.
func testOn[S, M, R any](name string, f func(*Turn, *S, M) (R, error), steps ...[]schema.Part) func(*kind.Kind) {
	steps = append(steps, nil, nil)

	return func(k *kind.Kind) { kind.AddHandler(k, &kind.Handler{Name: name}, f, steps[0], steps[1]) }
}
