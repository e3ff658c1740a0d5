package answers

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/segue-cluster/segue/handoff/schema"
)

// The roots of field paths.
const (
	fieldReply  = "reply"
	fieldError  = "error"
	fieldState  = "state"
	fieldTimers = "timers"
	fieldSends  = "sends"
	fieldEnded  = "ended"

	// A panic lies outside of fieldError, so that no declaration or noise of errors covers it. Reports show it as fieldError.
	fieldPanic = "panic"
)

// An Outcome is what a handler did to a copy of a process. It is part of the wire format.
type Outcome struct {
	Skipped string `msgpack:"k,omitempty"` // why the handler cannot be compared; the other fields are then empty
	// Error classifies a failure: by the error codes that the kind declares for it, or as [Undeclared], [Panic] or
	// [Timeout].
	Error  string   `msgpack:"e,omitempty"`
	Detail string   `msgpack:"d,omitempty"` // the error's text, which is not compared
	Status int      `msgpack:"h,omitempty"` // the HTTP status of a declared error
	Reply  Value    `msgpack:"r"`
	State  Value    `msgpack:"s"` // the resulting state; set only for a write
	Ended  bool     `msgpack:"n,omitempty"`
	Timers []Effect `msgpack:"t,omitempty"` // set or canceled
	Sends  []Effect `msgpack:"o,omitempty"`
	Inert  bool     `msgpack:"-"` // the handler is a write, but changed nothing
}

// Classes of [Outcome].Error.
const (
	Undeclared = "error"
	Panic      = "panic"
	Timeout    = "timeout"
)

// A Value is the wire format of a state, reply or message, in the newest version that both releases have.
type Value struct {
	Schema  schema.Schema  `msgpack:"-"` // nil without content, and in the outcome of a peer
	Version schema.Version `msgpack:"v,omitempty"`
	Bytes   []byte         `msgpack:"b,omitempty"`
	Failure string         `msgpack:"f,omitempty"` // why the value could not be encoded in Version
	Dropped []string       `msgpack:"d,omitempty"` // fields in Version that a later schema.Drop removes
}

// An Effect is the wire format of a timer or a sent message.
type Effect struct {
	Target  string `msgpack:"t"` // the timer's ID or the receiver's address
	Handler string `msgpack:"h"` // "" for a canceled timer
	After   int64  `msgpack:"a"` // nanoseconds
	Period  int64  `msgpack:"p"`
	Message Value  `msgpack:"m"`
}

// Size estimates the encoded size in bytes.
func (o *Outcome) Size() int {
	const overhead = 64

	size := overhead + len(o.Skipped) + len(o.Detail) + o.Reply.size() + o.State.size()
	for _, e := range slices.Concat(o.Timers, o.Sends) {
		size += overhead + len(e.Target) + len(e.Handler) + e.Message.size()
	}

	return size
}

// SortTimers brings the timers into the order in which they are compared.
func (o *Outcome) SortTimers() {
	slices.SortFunc(o.Timers, func(a, b Effect) int {
		return cmp.Or(cmp.Compare(a.Handler, b.Handler), cmp.Compare(a.Target, b.Target))
	})
}

// empty reports whether the value's type has no fields in its release.
func (v *Value) empty() bool { return v.Version == 0 && v.Failure == "" }

func (v *Value) size() int { return len(v.Bytes) + len(v.Failure) + len(strings.Join(v.Dropped, " ")) }

// Covers reports whether a field is the path itself or lies within it.
func Covers(path, field string) bool {
	rest, ok := strings.CutPrefix(field, path)

	return ok && (rest == "" || rest[0] == '.' || rest[0] == '[')
}

// CheckField returns an error unless a path begins with a part of an outcome.
func CheckField(path string) error {
	roots := []string{fieldReply, fieldError, fieldState, fieldTimers, fieldSends, fieldEnded}
	if slices.ContainsFunc(roots, func(root string) bool { return Covers(root, path) }) {
		return nil
	}

	return fmt.Errorf(`field %q must begin with one of %s, as in "reply.Total"`, path, strings.Join(roots, ", "))
}
