// Package section provides containers for large states. A process that keeps its data in them
// moves with a pause that does not depend on its size, and may be larger than one record:
//
//	type Campaign struct {
//		Title  string
//		Donors section.Map[string, Donor]
//	}
//
// A [Map] is used much like a Go map and has the same encoding, so replacing a Go map with it
// needs no new schema version. Only containers that are direct fields of the state are
// transferred incrementally; nested ones are encoded with the value around them.
//
// Values are copied in and out. An entry therefore changes only through its container, and a
// node can read the entries while the process keeps running:
//
//	d, ok := s.Donors.Get("ada")
//	d.Gifts = append(d.Gifts, 5) // does not change the state
//	s.Donors.Set("ada", d)       // stores the change
//
// For a growing list, use a map keyed by position and keep the next position in an ordinary
// field. For a large value that rarely changes, use a map with one entry, so that turns that
// do not touch it do not send it. See the examples.
//
// Nodes use a [Layout] to send a state in chunks while the process serves, followed by the
// entries that changed in the meantime. They use a [Past] to roll back a turn.
//
// # Guarantees
//
//   - Merging all chunks of a state in order reproduces the state.
//   - A container adds 32 bytes to its map, and nothing per entry. During a transfer it also
//     stores the changed keys, and during a turn that may be rolled back, the previous values
//     of changed entries.
//
// # Limitations
//
//   - Like a Go map, a container is not safe for concurrent use.
//   - Fields that are not encoded, such as those tagged `msgpack:"-"`, are shared between the
//     copies of a value.
package section
