// Package lock records the schema history of a service in state.lock, a text file that is
// committed and embedded in the program.
//
// For every version of every kind, the lock holds the shape and fingerprint, the release that
// froze it, the note and ops of its step with their possible losses, and the hashes of its
// fixtures. It also lists the handlers, for [File.Warning]. "segue state freeze" writes the file,
// and it is checked:
//
//   - in the service's tests, by package schematest, where any difference fails;
//   - when a node starts, if node.Config.StateLock is set;
//   - against another release's lock, by "segue state plan" or [Plans], which need neither a
//     cluster nor the releases' code.
//
// # Guarantees
//
//   - A version frozen by one release cannot be changed by a later one: [File.Freeze] refuses
//     and suggests the missing op. A release may change its own versions until work on the
//     next one begins.
//   - Undeclared changes are detected in every version, without the old Go types.
//   - [Parse] rejects a shape that does not match its fingerprint.
//
// # Limitations
//
//   - The caller supplies the release number. Two builds with the same number can freeze
//     different schemas; comparing their locks reveals this.
//   - A change of meaning without a change of shape is not detected.
package lock
