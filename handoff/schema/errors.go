package schema

import (
	"errors"
	"fmt"
	"strings"
)

// A Class categorizes an [Error]. Nodes report it for each process that could not move, so
// classes never change, but releases may add new ones.
type Class string

// The error classes, each with the caller's remedy.
const (
	// ClassPlan means that no steps connect the two versions. Nothing can move; upgrade
	// through a release that supports both.
	ClassPlan Class = "plan"
	// ClassDiverged means that the peer has a different shape for the same version. Nothing
	// can move.
	ClassDiverged Class = "diverged"
	// ClassDecode means that the bytes are invalid for their version. Fetch them once more,
	// then quarantine the process.
	ClassDecode Class = "decode"
	// ClassEncode means that the value cannot be encoded, for example because of a pointer
	// cycle. Quarantine the process.
	ClassEncode Class = "encode"
	// ClassTransform means that a step returned an error. Quarantine the process.
	ClassTransform Class = "transform"
	// ClassPanic means that one of the kind's functions panicked. Quarantine the process.
	ClassPanic Class = "panic"
	// ClassValidate means that the head's invariant failed. Quarantine the process.
	ClassValidate Class = "validate"
	// ClassLimit means that one of the kind's limits was exceeded. Quarantine the process, or
	// raise the limit with [WithLimits].
	ClassLimit Class = "limit"
	// ClassResidue means that the residue is too large or invalid. Quarantine the process.
	ClassResidue Class = "residue"
	// ClassChanged means that the value would decode to a different Go value. See [Survives].
	ClassChanged Class = "changed"
)

// An Error describes a failed conversion of one process. Its text contains names, numbers and
// positions but no state data, unless an error from the kind's own functions includes some.
type Error struct {
	// Class of the failure.
	Class Class
	// Kind is the name of the schema.
	Kind string
	// Process is the key of the process, if the caller gave one in [Ctx].
	Process string
	// From and To are the versions of the whole conversion. They are equal if no step ran.
	From, To Version
	// HopFrom and HopTo are the versions of the failed step, or 0.
	HopFrom, HopTo Version
	// Op describes the failed op, or is empty.
	Op string
	// Path is the field of the state, such as "Items[3].Price", or empty if unknown.
	Path string
	// Direction is that of the failed step, or 0.
	Direction Direction
	// Stack is the stack trace for [ClassPanic], and otherwise nil.
	Stack []byte
	// Err is the cause.
	Err error
}

// Error returns one line.
func (e *Error) Error() string {
	var b strings.Builder

	if e.Kind != "" {
		e.writeWay(&b)
	}

	if e.HopFrom != 0 {
		fmt.Fprintf(&b, ", step %d -> %d %s", e.HopFrom, e.HopTo, e.Direction)
	}

	if e.Op != "" {
		b.WriteString(", " + e.Op)
	}

	if e.Path != "" {
		b.WriteString(", at " + e.Path)
	}

	if b.Len() > 0 {
		b.WriteString(": ")
	}

	b.WriteString(string(e.Class))

	if e.Err != nil {
		b.WriteString(": " + fmt.Sprint(e.Err)) // Sprint recovers from a panic in the Error method
	}

	return b.String()
}

// writeWay writes the kind, the process and the versions of the conversion.
func (e *Error) writeWay(b *strings.Builder) {
	b.WriteString(e.Kind)

	if e.Process != "" {
		b.WriteString("/" + e.Process)
	}

	fmt.Fprintf(b, " schema %d", e.From)

	if e.From != e.To {
		fmt.Fprintf(b, " -> %d", e.To)
	}
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Err }

// failure returns an [Error] without kind, process and versions; [migration.place] adds them.
func failure(c Class, err error) *Error { return &Error{Class: c, Err: err} }

// asFailure returns err itself if it is an [Error] whose Kind is not set yet. Otherwise it wraps err in a new
// Error. The class is c, unless err wraps an Error without a Kind, whose class is then kept.
func asFailure(c Class, err error) *Error {
	if e, ok := err.(*Error); ok && e.Kind == "" { //nolint:errorlint // unwrapping would drop the wrapper's text
		return e
	}

	if e, ok := errors.AsType[*Error](err); ok && e.Kind == "" {
		c = e.Class
	}

	return failure(c, err)
}
