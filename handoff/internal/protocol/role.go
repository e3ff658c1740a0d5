package protocol

import "fmt"

// A Mode is a node's role for one process. See docs/internals/handoff.md.
type Mode uint8

// The modes.
const (
	None      Mode = iota // no copy
	Local                 // executes as owner
	Delegated             // source: stores every result, does not execute
	Exec                  // target: executes for the source
	Mirror                // stores what the owner does
)

// String returns the name of m.
func (m Mode) String() string {
	names := [...]string{"none", "local", "delegated", "exec", "mirror"}
	if int(m) < len(names) {
		return names[m]
	}

	return fmt.Sprintf("mode(%d)", uint8(m))
}

// A Role is a node's role for one shard. See docs/internals/handoff.md.
type Role uint8

// The roles. Opening to Forwarding belong to a source, and Ready and Executing to a target. Mirroring belongs to a
// former source in a bake, or to the target of a pairing.
const (
	Idle       Role = iota // has no part in the shard; redirects callers
	Owner                  // serves, no session
	Opening                // has proposed a session to Raft; still serves
	Flipping               // cuts processes over one by one
	Committing             // has sent every process, and proposed to commit the session
	Aborting               // has proposed to abort the session
	Forwarding             // handed the shard off, forwards late requests
	Ready                  // accepted a session, waits for processes
	Executing              // runs the processes that were cut over, replies only to the source
	Mirroring              // stores what the owner does
)

// String returns the name of r.
func (r Role) String() string {
	names := [...]string{"idle", "owner", "opening", "flipping", "committing", "aborting", "forwarding", "ready", "executing", "mirroring"}
	if int(r) < len(names) {
		return names[r]
	}

	return fmt.Sprintf("role(%d)", uint8(r))
}

// next reports whether the protocol allows the step from r to q.
func (r Role) next(q Role) bool {
	switch r {
	case Idle:
		return q == Owner || q == Ready || q == Mirroring
	case Owner:
		return q == Opening || q == Aborting || q == Idle
	case Opening:
		return q == Flipping || q == Aborting || q == Owner || q == Idle
	case Flipping:
		return q == Committing || q == Aborting || q == Forwarding || q == Mirroring || q == Idle
	case Committing:
		return q == Forwarding || q == Mirroring || q == Owner || q == Aborting || q == Idle
	case Aborting:
		return q == Owner || q == Forwarding || q == Mirroring || q == Idle
	case Forwarding, Mirroring:
		return q == Idle || q == Owner || q == Ready
	case Ready:
		return q == Executing || q == Owner || q == Idle
	case Executing:
		return q == Owner || q == Idle
	}

	return false
}

// mode returns the mode of an inactive or incoming process in role r.
func (r Role) mode() Mode {
	switch {
	case r.target():
		return Exec
	case r == Mirroring:
		return Mirror
	}

	return Local
}

// source reports whether r belongs to a source with an open session.
func (r Role) source() bool {
	return r == Opening || r == Flipping || r == Committing || r == Aborting
}

// target reports whether r belongs to a target with an open session.
func (r Role) target() bool { return r == Ready || r == Executing }
