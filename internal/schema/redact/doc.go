// Package redact replaces the data in a state and preserves its structure, so that production
// state can be used as a test fixture.
//
// Strings, bytes, numbers and times are replaced with values of the same form: letters stay
// letters, a number keeps its sign and its number of digits, and lists and maps keep their
// length. Equal values stay equal. Each state is redacted with a random key that is then
// discarded, so the original cannot be computed from the result. A type with marshaling
// methods is scrambled through its text form, or reset to zero if it has none.
//
// # Guarantees
//
//   - The result is valid and converts to every version that the original does. Fields that
//     must keep their values for this are reported.
//
// # Limitations
//
//   - Booleans, time zones, lengths, empty values, zeros and absent fields are preserved, and
//     may reveal information.
package redact
