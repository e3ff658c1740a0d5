package protocol

// A Moment is the state of a node's clock and lease at an event.
type Moment struct {
	Now   int64 // nanoseconds, by a clock that also runs while the machine sleeps
	Lease bool  // the node holds a lease
	// Doubtful means that the node has had no lease for so long that it, and the other end of
	// a session, may have been fenced.
	Doubtful bool
	// Outage counts the nanoseconds in which it held none, until the present one.
	Outage int64
	// Full means that the session's stream is backed up. The source stops forwarding and the
	// target stops starting turns until [Replica.Drained].
	Full bool
	// Fault says why the store takes no writes, "" if it does.
	Fault string
}
