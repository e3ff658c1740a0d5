// Package schema converts a service's state between the versions that its releases use, in
// both directions.
//
// [MustDefine] gives a Go type a stable name and a version. When the type changes, raise the
// version, and add a [Lens] that lists the changes from the previous one:
//
//	var Page = schema.MustDefine[page]("page", 2,
//		schema.Lens(1, "Count views, and remember the referrer.",
//			schema.Rename("Visits", "Views"),
//			schema.Add("Referrer", "unknown")))
//
// The result is a [Kind], which package node takes. A rollout runs the lens forwards, and a
// rollback runs it backwards. Most changes need only [Add], [Drop], [Rename] and [Widen], which
// "segue state freeze --write" generates, or [Convert] with two functions of your own.
//
// # Names by task
//
//   - Change a field's value: [Convert], [Widen], [Narrow], [Enum], [Wrap], [Head].
//   - Compute a new field from others: [AddFrom], with [Get].
//   - Restructure fields: [Split], [Merge], [Nest], [Hoist].
//   - Reach nested data: [In], [Each], [EachValue].
//   - Convert a whole value with two functions: [Typed], with [Ctx] and [ErrDoesNotFit].
//   - Version a message, reply or event: [Steps].
//   - Check a value, or rebuild its indexes, after decoding: [Validate], [AfterLoad].
//   - Encode interfaces and types of other packages: [Variants], [CodecFor].
//
// Few services need these advanced names:
//
//   - Give up the way back: [OneWay], [Restart].
//   - Convert encoded fields, or skip steps: [Func], with [Doc] and [Set]; [Shortcut].
//   - Guide what a rollback preserves: [KeyBy], [Group].
//   - Check an old version, change the limits, or get an error instead of a panic: [Was], [WithLimits], [Define].
//
// The remaining names are for nodes and tools. Those whose comment says "Unsupported" may change in any release:
//
//   - Describe versions: [Schema], [History], [Shape], [ShapeFor], [ParseShape], [Fingerprint],
//     [ParseFingerprint], [Undeclared], [Dropped], [Narrows], [Validates].
//   - Compare releases: [NewRegistry], [Manifest], [Compare], [PlanFor], [Plan].
//   - Convert and compare values: [Codec], [Mover], [Memo], [Residue], [Rebuild], [Survives], [Reloads],
//     [Difference], [Mismatches].
//
// # Versions
//
// A kind's versions are numbered 1, 2, 3 and so on, without branches. The current version is
// the head. Add a version whenever the encoded shape or its meaning changes, and never edit
// released steps. A step converts between two adjacent versions in both directions, so N-1
// steps connect every pair of N versions.
//
//   - [Lens] is a list of ops on fields. It works on encoded data and needs no copy of the old
//     Go type.
//   - [Typed] is a pair of functions between two Go types.
//   - [Func] is a pair of functions on encoded fields.
//
// [Shortcut] skips several steps, for messages that are converted on every call.
//
// Two steps are not reversible: [OneWay] only upgrades, and [Restart] converts in neither
// direction.
//
// Every version has a [Fingerprint], a hash of its [Shape]. [Define] derives the shapes of old
// versions from the steps, and fails unless a step's ops account for every difference between
// two declared types. A renamed field is therefore never mistaken for one dropped and one
// added.
//
// # Two releases
//
// Nodes exchange a [Manifest] for every kind. [Registry.Compare], or [Compare] for manifests
// alone, produces a [Plan] for each kind, which is the same on both sides. State is sent in
// the lower of the two heads, and the side with the higher head converts in both directions:
//
//	b, err := kind.EncodeAs(ctx, value, plan.Wire)    // outgoing
//	value, err := kind.DecodeFrom(ctx, b, plan.Wire)  // incoming
//
// An older release therefore needs no knowledge of later versions.
//
// # Residue
//
// If the caller provides [Ctx].Residue, data that a version cannot represent is stored beside
// the state. After each lossy step, its reverse is run, and the parts that it fails to
// reproduce are saved. They are restored when the state is converted back, unless the data
// that replaced them has changed. Kinds need no code for this, and releases carry the residue
// of unknown versions undecoded. Nodes keep residue in a process's record; messages have none.
//
// # Encoding
//
// Values are encoded as msgpack. Structs are maps keyed by wire name (the msgpack tag, or else
// the Go name). Decoding is strict and encoding is deterministic. An absent field decodes to
// its zero value. A type that would lose data is rejected: unexported fields must be tagged
// `msgpack:"-"`.
//
// Gateway bodies are the head's encoding/json form. A field whose wire name differs from its
// Go name needs a json tag. Strings may hold any bytes, but JSON output replaces invalid UTF-8
// with U+FFFD.
//
// # Errors
//
// A failure for one process is an [*Error], with a [Class] and the process, versions, step, op
// and field. A panic in a step or invariant is returned as such an error.
//
// # Guarantees
//
//   - A release decodes whatever Encode and EncodeAs produce for its version, provided that
//     its limits and invariants are the same.
//   - Equal values have equal encodings in every version. A lens step produces the same bytes
//     as the codec.
//   - If version and fingerprint match, bytes are scanned and passed through unchanged.
//   - Any input yields an error or a valid value of the head, within the kind's limits. The
//     input is neither retained nor modified.
//   - The text of a shape, and so its fingerprint, never changes.
//   - Conversion uses no goroutines, clock or I/O. All exported types except [Doc] and [Ctx]
//     are safe for concurrent use.
//
// # Limitations
//
//   - A change of meaning without a change of shape, such as a different unit, is not
//     detected. It still needs a new version.
//   - Shapes without a declared Go type are derived from the head. An accidental edit of their
//     steps is detected only when fingerprints are compared; [Was] detects it at once.
//   - Without a [Residue], a lossy conversion discards data; [Op.Doc] reports which directions
//     are lossy. With one, a value that was changed and changed back counts as unchanged, and
//     a list element's residue is deleted with the element.
//   - A kind's functions must be pure. Package schematest detects some violations.
//   - Memory and stack use are bounded for the codec, but not for a kind's functions. Panics
//     are recovered; running out of memory is not.
package schema
