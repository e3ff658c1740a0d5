package schema

import (
	"errors"
	"fmt"
	"reflect"

	"github.com/segue-cluster/segue/handoff/section"
	"github.com/segue-cluster/segue/internal/wire"
)

// Limits bound each encoded or decoded value of a kind, in every version. Zero fields use
// their defaults.
//
// A node applies the defaults to the messages of clients. States, and the messages, replies and events of Go code, have the
// limits of [Kind.ForTransfer].
type Limits struct {
	// Bytes is the size of an encoded value. Default 8 MiB.
	Bytes int
	// Depth is the nesting depth of lists, maps and structs. Default and maximum 64.
	Depth int
	// Elements is the number of entries of one list or map. Default 65,536.
	Elements int
	// Values is the number of values in one state. Default 1,000,000.
	Values int
	// Key is the length of a map key, in bytes. Default 256.
	Key int
	// Decoded is the memory that a decoded state may take, in bytes, estimated
	// from its types. Default 64 MiB, or 8 times the encoded size if larger.
	Decoded int
	// Residue is the size of the [Residue] of a state, in bytes. Default 1 MiB. At
	// most [MaxResidue].
	Residue int
}

// ForTransfer returns the same kind with its [Limits] replaced by those for trusted input:
// 1 GiB each for the state and its residue, and a depth of 32,768. Nodes use it to move and
// store state, because refusing a state that a handler has already built would lose it.
func (k *Kind[T]) ForTransfer() *Kind[T] { return &Kind[T]{k.c.forTransfer(reflect.TypeFor[T]())} }

func (c *chain) forTransfer(head reflect.Type) *chain {
	limits := wire.TransferLimits()
	limits.Bytes = wire.MaxState

	t := &chain{
		name: c.name, head: c.head, oldest: c.oldest, versions: c.versions, steps: c.steps, shortcuts: c.shortcuts,
		newHead: c.newHead, validate: c.validate, afterLoad: c.afterLoad, jsonErr: c.jsonErr,
		limits: limits, inner: limits.Inner(), maxBytes: limits.Bytes, maxResidue: limits.Bytes, trusted: true,
	}
	t.docs.New = c.docs.New
	t.division = t.divide(section.LayoutOf(head))

	return t
}

// validate reports every problem of l.
func (l Limits) validate() error {
	var errs []error

	for _, f := range []struct {
		name  string
		value int
	}{
		{"Bytes", l.Bytes},
		{"Depth", l.Depth},
		{"Elements", l.Elements},
		{"Values", l.Values},
		{"Key", l.Key},
		{"Decoded", l.Decoded},
		{"Residue", l.Residue},
	} {
		if f.value < 0 {
			errs = append(errs, fmt.Errorf("limit %s is %d, want a positive value, or 0 for the default", f.name, f.value))
		}
	}

	if l.Depth > wire.MaxDepth {
		errs = append(errs, fmt.Errorf("limit Depth is %d, want at most %d", l.Depth, wire.MaxDepth))
	}

	if l.Bytes > wire.MaxEncoded {
		errs = append(errs, fmt.Errorf("limit Bytes is %d, want at most %d", l.Bytes, wire.MaxEncoded))
	}

	if l.Residue > MaxResidue {
		errs = append(errs, fmt.Errorf("limit Residue is %d, want at most %d", l.Residue, MaxResidue))
	}

	return errors.Join(errs...)
}

// wire returns l as the codec takes it.
func (l Limits) wire() wire.Limits {
	return wire.Limits{
		Bytes: l.Bytes, Depth: l.Depth, Elements: l.Elements, Values: l.Values, Key: l.Key, Decoded: l.Decoded,
		AnyText: true,
	}
}

// maxBytes returns the size limit of an encoded state or a JSON body.
func (l Limits) maxBytes() int {
	if l.Bytes == 0 {
		return wire.DefaultBytes
	}

	return l.Bytes
}
