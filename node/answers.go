package node

import (
	"fmt"

	"github.com/segue-cluster/segue/node/internal/core/kind"
	"github.com/segue-cluster/segue/node/internal/release/answers"
)

// Pure declares that the kind's handlers and [Init] have no effect outside their process, other than
// through their [Turn]: they write to no database, file, network or global variable, and need nothing that
// [OnActivate] sets up.
//
// A rehearsal runs queries on copies of processes in two releases, and compares the replies. If
// both releases declare Pure, it also runs writes, Init and pending timers, and compares the resulting
// state, timers and sent messages. None of these takes effect, and a [Call] from such a run is refused.
func Pure() KindOption {
	return func(k *Kind) { k.def.Pure = true }
}

// PureLoader declares that the kind's [Loader] only reads. If both releases declare it, a rehearsal
// loads some keys in each, and compares the states. [Pure] does not include the loader.
func PureLoader() KindOption {
	return func(k *Kind) { k.def.PureLoader = true }
}

// InitChanged is [Changed] for the result of [Init] and of the [Loader], as in "state.Limit".
func InitChanged(why string, fields ...string) KindOption { return forInit(Changed(why, fields...)) }

// InitVolatile is [Volatile] for the result of [Init] and of the [Loader].
func InitVolatile(fields ...string) KindOption { return forInit(Volatile(fields...)) }

func forInit(declare MessageOption) KindOption {
	return func(k *Kind) {
		var e evolution

		declare(&e)
		k.def.InitChanges = append(k.def.InitChanges, e.changes...)

		for _, err := range e.errs {
			k.def.Errs = append(k.def.Errs, fmt.Errorf("kind %s, Init: %w", k.def.Name, err))
		}
	}
}

// Changed declares that this release intentionally changes fields of the handler's outcome, so that they do not
// fail the gate "answers", which compares outcomes between releases. Fields are named as a rehearsal reports them,
// such as "reply.Total", "state.Items[].Price", "error", "timers" or "sends". A name also covers the fields nested
// in it. With "error", the gate "errors" also lets the handler return more declared errors, and with "ended" it lets the
// kind's handlers end more processes.
//
// The declaration has no effect between two releases that both make it with the same reason. It
// can therefore stay in the code without hiding later mistakes.
func Changed(why string, fields ...string) MessageOption {
	return func(e *evolution) {
		if why == "" || len(fields) == 0 {
			e.errs = append(e.errs, fmt.Errorf("node.Changed(%q, %q) needs a reason and at least one field", why, fields))
		}

		e.declare(why, fields)
	}
}

// Volatile is [Changed] for fields that always differ between releases or nodes, such as a version
// or a host name. Clocks and random values need no declaration.
func Volatile(fields ...string) MessageOption {
	return func(e *evolution) { e.declare("", fields) }
}

func (e *evolution) declare(why string, fields []string) {
	for _, field := range fields {
		if err := answers.CheckField(field); err != nil {
			e.errs = append(e.errs, err)
		}

		e.changes = append(e.changes, kind.Change{Field: field, Why: why})
	}
}

// changesOf returns the declared changes of a handler, and records their errors in the kind.
func (e *evolution) changesOf(k *Kind, handler string) []kind.Change {
	for _, err := range e.errs {
		k.def.Errs = append(k.def.Errs, fmt.Errorf("kind %s, message %q: %w", k.def.Name, handler, err))
	}

	for i := range e.changes {
		e.changes[i].Handler = k.def.Name + "." + handler
	}

	return e.changes
}
