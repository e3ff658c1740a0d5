// Package wire implements Segue's wire format: the framing of streams, and a strict codec for the payloads.
//
// # Frames
//
// A stream is a sequence of frames. A frame is a header of 16 bytes and a
// payload, all numbers big-endian:
//
//	0  'S' 'G'          4  flags            8  length of the payload
//	2  version, 1       6  fragment group   12 CRC32C of bytes 0 to 11
//	3  [FrameType]                             and of the payload
//
// A long payload is split into fragments, which share a nonzero group number; the group is 0 when the payload is
// whole. Flag bit 0 says that more fragments follow; the other bits are 0. Bulk frame types, which can carry
// application data, have at most 1 MiB in one frame. In fragments they have at most [MaxPayload], or
// [MaxStatePayload] if they carry state. All others are control types, with at most 64 KiB. Fragments of at most 8
// payloads may be open at a time, with whole frames and each other's fragments in between.
//
// [AppendFrame] and [AppendFrameParts] write frames, a [Reader] reads them.
//
// # Values
//
// Payloads are msgpack, written and read by vmihailenco/msgpack under this package's
// ordering, limits and type checks. [Marshal] and [Unmarshal] map Go values to it:
//
//   - Booleans, strings, integers and floats map to the corresponding msgpack types. Integers take their shortest
//     form. Strings are valid UTF-8, except in application values: see [AppendState].
//   - []byte and [n]byte are binary; other slices and arrays are arrays.
//   - Maps are written in the order of their encoded keys. A struct or array key is wrapped in a binary.
//   - Structs are maps from names to values, in the same order. The tag msgpack:"name,omitempty" renames a field
//     and leaves it out when it is empty (false, 0, "", nil, no elements, an array or struct of zeros only, the
//     zero time); "-" excludes it. Unexported fields and mutexes are not written. The fields of an embedded struct
//     count as fields of the outer one, unless it is tagged "noinline".
//   - time.Time is a timestamp with nanoseconds. Only [AppendState] keeps its zone.
//   - time.Duration is an integer of nanoseconds.
//   - A pointer is encoded as its target. Nil pointers, slices and maps are encoded as nil.
//   - Named types are encoded as their underlying type, unless they have a [Custom] encoding. The interfaces of
//     package encoding count only for structs: a segue.NodeID is 16 bytes although it has a MarshalText method.
//
// Other types are refused by [CheckType]: interfaces whose concrete types are not declared ([RegisterVariants]),
// channels, functions, complex numbers, structs without exported fields, pointers to pointers, slices or maps,
// embedded pointers, and structs of which two fields have the same name.
//
// [Unmarshal] accepts only what the destination can hold exactly. It refuses
// integers that do not fit, integers for floats, floats that lose precision,
// nil for what has no nil, strings for binary and the reverse, strings that are
// not UTF-8 without [Limits.AnyText], arrays for maps and the reverse, arrays of another length, fields
// that the struct does not have, and equal keys. Names are case-sensitive.
//
// [SplitMap] and [JoinMap] take maps apart without decoding their values.
//
// # Guarantees
//
//   - Bytes of any origin give an error or a value: no panic, no memory beyond
//     [Limits] and the size of the input, no unbounded recursion.
//   - Equal values have equal encodings, from one release to the next, on every
//     machine. What was decoded encodes again to the same canonical form, save
//     that fields which were absent are present, and empty ones with omitempty
//     are absent.
//   - A damaged frame is not returned: the checksum covers header and payload.
//
// # Not promised
//
//   - The checksum detects only accidental corruption. TLS provides authenticity.
//   - Shared pointers become copies, and a time loses its monotonic reading. The exact bits of -0.0 and of NaNs
//     are not promised across a conversion between float32 and float64.
//   - The guarantees do not extend to what an application's codec allocates or writes.
//   - [Scan] does not find equal keys or invalid UTF-8.
//
// Functions may be called from several goroutines. A [Reader] may not.
package wire
