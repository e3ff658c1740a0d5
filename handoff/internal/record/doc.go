// Package record defines a process as it is sent and stored: its record, its reply table, and the
// chain of entries that a store keeps of it. See docs/internals/records.md.
//
// The package does no I/O and reads no clock.
package record
