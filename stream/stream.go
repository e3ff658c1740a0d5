// Package stream has the items that a follower of an event stream receives. Streams are declared
// with package node, and followed with packages node, client and admin.
package stream

// A Cursor is a position in one stream of one process. It is opaque, safe in a URL, and valid on
// every node and in every release.
type Cursor string

// Oldest makes a follower start with the oldest retained event.
const Oldest Cursor = ""

// A Type says what an [Item] reports.
type Type string

// The types of item.
const (
	// Event is the next event.
	Event Type = "event"
	// Gap stands for events that are no longer retained, or that cannot be converted for this follower.
	Gap Type = "gap"
	// Reset means that the events received so far may not be part of the process's history: it was
	// restored, lost or recreated. The oldest retained event of the current history follows.
	Reset Type = "reset"
)

// An Item is an event of type E, or a discontinuity.
type Item[E any] struct {
	Type   Type   `json:"type"`
	Cursor Cursor `json:"cursor"`           // resumes after this item
	Event  E      `json:"event,omitzero"`   // if the type is Event
	Missed uint64 `json:"missed,omitempty"` // the number of events in a Gap
}
