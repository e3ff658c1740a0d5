// Package record defines a process as it is sent and stored: its record, its reply table, and the
// chain of entries that a store keeps of it. See docs/internals/records.md.
//
// The package is pure, like package protocol. Package handoff publishes most types as aliases, so
// their operations for the protocol are functions.
package record
