package wire

import (
	"errors"
	"fmt"
	"strings"
)

// A Class says what is wrong with bytes, or with a Go value or type, that this
// package refused.
type Class uint8

// The classes of [Error]. Their numbers are never sent or stored, so they may be reordered.
const (
	// BadMagic: the stream is not one of Segue's frames.
	BadMagic Class = iota + 1
	// BadVersion: a frame of another version of the framing.
	BadVersion
	// BadType: a frame type that is not one of the [FrameType] constants.
	BadType
	// BadFlags: a reserved flag is set, or a frame announces more fragments but has no fragment group number.
	BadFlags
	// BadFragment: a fragment that does not fit the fragments before it.
	BadFragment
	// BadChecksum: the frame was damaged on its way.
	BadChecksum
	// TooLarge: more bytes than the limit allows.
	TooLarge
	// Truncated: the bytes end inside of a frame or of a value.
	Truncated
	// Trailing: extra bytes follow the value.
	Trailing
	// Depth: lists, maps or structs are nested deeper than the limit, or a Go value contains itself.
	Depth
	// Elements: one array or map has more entries than the limit.
	Elements
	// Values: there are more values in all than the limit.
	Values
	// KeyLength: the key of a map is longer than the limit.
	KeyLength
	// Reserved: the byte 0xc1, which msgpack never uses.
	Reserved
	// Ext: an extension other than a well-formed timestamp.
	Ext
	// Duplicate: two entries of a map have the same key.
	Duplicate
	// Type: a value of another msgpack type than the Go type asks for.
	Type
	// Range: a number that the Go type cannot hold.
	Range
	// Length: an array of another length than the Go type has.
	Length
	// UTF8: a string that is not valid UTF-8.
	UTF8
	// Unknown: a field that the Go struct does not have.
	Unknown
	// Budget: the decoded value would take more memory than the limit.
	Budget
	// Unsupported: a Go type that has no form on the wire.
	Unsupported
	// Destination: the target of [Unmarshal] is not a pointer to a zero value.
	Destination
	// Codec: a marshaler or a registered codec failed or panicked.
	Codec
	// Changed: a value differs from its decoded copy.
	Changed
)

// String returns the lower-case name of c.
func (c Class) String() string {
	names := [...]string{
		BadMagic:    "bad magic",
		BadVersion:  "bad version",
		BadType:     "bad frame type",
		BadFlags:    "bad flags",
		BadFragment: "bad fragment",
		BadChecksum: "bad checksum",
		TooLarge:    "too large",
		Truncated:   "truncated",
		Trailing:    "trailing bytes",
		Depth:       "too deep",
		Elements:    "too many elements",
		Values:      "too many values",
		KeyLength:   "key too long",
		Reserved:    "reserved code",
		Ext:         "bad extension",
		Duplicate:   "duplicate key",
		Type:        "wrong type",
		Range:       "out of range",
		Length:      "wrong length",
		UTF8:        "invalid UTF-8",
		Unknown:     "unknown field",
		Budget:      "over the memory budget",
		Unsupported: "unsupported Go type",
		Destination: "bad destination",
		Codec:       "codec failed",
		Changed:     "changed",
	}
	if c > 0 && int(c) < len(names) {
		return names[c]
	}

	return fmt.Sprintf("class(%d)", uint8(c))
}

// An Error says what was refused, where and why. Its text never contains bytes of a payload, only lengths,
// positions and the names of Go fields. The exception is a [Codec] error, which includes the text of the
// application's own error.
type Error struct {
	// Class is the kind of the problem.
	Class Class
	// Offset is the position of the problem in bytes: from the start of the
	// stream for frames, from the start of the value otherwise, and -1 for
	// problems of Go values and types.
	Offset int64
	// Path names the Go field, as in "Items[3].Price"; "" is the whole value. The n-th entry of a map is written
	// "[#n]", because errors must not reveal payload data such as keys.
	Path string
	// Detail says what was found and what was expected.
	Detail string
	// Err is the cause, or nil.
	Err error
}

// Error formats e on one line.
func (e *Error) Error() string {
	var b strings.Builder

	b.WriteString("wire: ")

	if e.Path != "" {
		b.WriteString(e.Path)
		b.WriteString(": ")
	}

	b.WriteString(e.Class.String())

	if e.Offset >= 0 {
		fmt.Fprintf(&b, " at byte %d", e.Offset)
	}

	if e.Detail != "" {
		b.WriteString(": ")
		b.WriteString(e.Detail)
	}

	if e.Err != nil {
		b.WriteString(": ")
		b.WriteString(e.Err.Error())
	}

	return b.String()
}

// Unwrap returns the cause, or nil.
func (e *Error) Unwrap() error { return e.Err }

// ClassOf returns the class of the first [Error] in the tree of err, and 0 if
// there is none.
func ClassOf(err error) Class {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Class
	}

	return 0
}

// refuse returns an [Error] of class c at an offset.
func refuse[N int | int64](c Class, offset N, format string, args ...any) *Error {
	return &Error{Class: c, Offset: int64(offset), Detail: fmt.Sprintf(format, args...)}
}

// maxPath bounds the path of an error in a deeply nested value, in bytes.
const maxPath = 256

// under prefixes the path of err with one more field or index.
func under(prefix string, err error) error {
	e, ok := errors.AsType[*Error](err)
	if !ok {
		e = &Error{Class: Type, Offset: -1, Err: err}
	}

	switch {
	case e.Path == "" || e.Path[0] == '[':
		e.Path = prefix + e.Path
	default:
		e.Path = prefix + "." + e.Path
	}

	if len(e.Path) > maxPath {
		e.Path = strings.ToValidUTF8(e.Path[:maxPath], "") + "..."
	}

	return e
}
