// Package disposal decides whether a copy of acknowledged state may be deleted. It is pure. Functions that delete
// such a copy take a [Proof], which only [Judge] can make valid.
package disposal

// Evidence is what the holder of a copy knows. The zero value proves nothing.
type Evidence struct {
	Copy      Copy
	Successor Successor
	// Consented is set if an operator has asked for this very copy to be discarded.
	Consented bool
}

// Copy describes the copy that is to be deleted.
type Copy struct {
	// Empty is set if the copy has no process, or the application has ended all of them.
	Empty bool
	// Durable is set if its writes were promised to survive a crash.
	Durable bool
	// Since is a Raft index at which the copy was current. Losses that were recorded by then do not concern it.
	Since uint64
	// Listed is the Raft index from which operators could see the copy, or 0 if they cannot.
	Listed uint64
}

// Successor describes the copy that has replaced a [Copy].
type Successor struct {
	// Admitted is set if the successor is at least as new as the copy, and its holder has found it complete except for
	// the recorded losses.
	Admitted bool
	// Durable is set if the successor survives a crash.
	Durable bool
	// Lossy is set while its shard has a loss that no operator has accepted.
	Lossy bool
	// Accepted is the Raft index at which an operator last accepted losses of its shard, or 0.
	Accepted uint64
	// Lost is a Raft index by which all losses of its shard were recorded, or 0 if that is unknown.
	Lost uint64
	// Index is the Raft index of this description, or 0. A copy that states a higher one is from a lost branch of the log.
	Index uint64
	// Older is set while the successor runs a process that resumed from an older state than the copy has.
	Older bool
	// Includes is set if the successor has resumed with every write of the copy, so that its losses are of later writes.
	Includes bool
}

// A Proof permits a deletion. The zero value permits none.
type Proof struct{ valid bool }

// Valid reports whether the copy may be deleted.
func (p Proof) Valid() bool { return p.valid }

// Judge returns a valid proof if the copy is empty, an operator has given it up, or a successor has all of its
// state and is as safe.
func Judge(e Evidence) Proof {
	switch old, next := e.Copy, e.Successor; {
	case old.Empty, e.Consented:
		return Proof{valid: true}
	case !next.Admitted, next.Older: // an acceptance gives up missing processes, not the newer state of running ones
		return Proof{}
	case !next.Lacks(old):
		return Proof{valid: next.Durable || !old.Durable}
	case next.Lossy:
		return Proof{}
	default:
		// An operator who accepted the loss without seeing the copy may have believed that none was left.
		return Proof{valid: old.Listed != 0 && next.Accepted > old.Listed}
	}
}

// Lacks reports whether the successor has lost state that a copy may have. A copy that was current after the last
// loss lacks the same state.
func (s Successor) Lacks(c Copy) bool {
	if s.Index != 0 && c.Since > s.Index {
		c.Since = 0
	}

	return !s.Includes && (s.Lossy || s.Accepted > c.Since) && (s.Lost == 0 || s.Lost > c.Since)
}
