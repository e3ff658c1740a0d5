package preflight

import (
	"bytes"
	"errors"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node/internal/core/codec"
)

// A Failure says why a process would not survive the conversion to another release and back. It has no field for
// the state, but Reason may quote the error or panic of a conversion step. It is part of the wire format.
type Failure struct {
	Process string         `msgpack:"p"` // address
	Class   string         `msgpack:"c"` // a [schema.Class] or a [segue.Code]
	From    schema.Version `msgpack:"f"` // source version of the step or the whole conversion; 0 if none ran
	To      schema.Version `msgpack:"t"`
	Op      string         `msgpack:"o"`
	Field   string         `msgpack:"i"`
	Reason  string         `msgpack:"r"`
}

// classChanged is the class of a state that differs after a round trip.
const classChanged = string(schema.ClassChanged)

// failureOf describes why a process could not be converted. It returns nil if err is nil.
func failureOf(addr segue.Address, err error) *Failure {
	if err == nil {
		return nil
	}

	f := &Failure{Process: addr.String(), Class: string(segue.CodeOf(err)), Reason: err.Error()}

	if e, ok := errors.AsType[*schema.Error](err); ok {
		f.Class = string(e.Class)
		f.From = e.HopFrom
		f.To = e.HopTo
		f.Op = e.Op
		f.Field = e.Path
		if f.From == 0 && e.From != e.To {
			f.From, f.To = e.From, e.To
		}

		if e.Err != nil {
			f.Reason = e.Err.Error()
		}

		if e.Class == schema.ClassPanic {
			// Package scrub, which redacts text, recognizes a panic's text by this prefix.
			f.Reason = "panicked: " + f.Reason
		}

		if e.Kind != addr.Kind { // the failure concerns a timer's message, not the state
			f.Reason = e.Kind + ": " + f.Reason
		} else if e.Class == schema.ClassLimit {
			f.Reason += "; keep the growing parts of a state in a section.Map"
		}
	}

	f.Op = codec.Clip(f.Op)
	f.Field = codec.Clip(f.Field)
	f.Reason = codec.Clip(f.Reason)

	return f
}

// compareStates compares a state with the result of its round trip through another version.
func compareStates(addr segue.Address, s schema.Schema, before, after *handoff.Record, other schema.Version) *Failure {
	if bytes.Equal(before.State, after.State) {
		return nil
	}

	v := schema.Version(before.Schema)

	return &Failure{
		Process: addr.String(), Class: classChanged, From: v, To: other, Field: schema.Difference(s, v, before.State, after.State),
		Reason: "the round trip changed the state",
	}
}
