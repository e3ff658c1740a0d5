// Package history derives human-readable events from log entries; services should not import it. Events cover
// changes of membership, leadership and ownership, rollouts and losses. The package is pure, so every node has the
// same events.
//
// An entry yields at most one [Event], which has the entry's index. A reader can therefore
// resume from an index on any node. A [Log] keeps the newest events and knows from which index
// it is complete.
//
// # Limitations
//
// A node that starts from a snapshot has only the events that the snapshot carries, and older
// events are discarded beyond [MaxEvents].
package history
