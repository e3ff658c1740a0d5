// Package frame defines and encodes the frames of a handoff session. See docs/internals/wire.md.
package frame
