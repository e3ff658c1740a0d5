package coverage

// A Standing describes a copy on a restarted node's disk, so that the leader can choose among the copies of a shard.
// It is part of the wire format.
type Standing struct {
	Position Position `msgpack:"p,omitempty"`

	// Final is set for a complete checkpoint. Its writer took part in no later write, so it has all that were acknowledged.
	Final bool `msgpack:"f,omitempty"`

	// Doubtful is set if the copy may lack acknowledged writes, so that serving it records a loss.
	Doubtful bool `msgpack:"d,omitempty"`

	// Lacking is set in addition if the copy is known to lack some, as a disk does that was restored from a snapshot.
	Lacking bool `msgpack:"l,omitempty"`

	// Behind is set for a copy in the memory of a running node that has ceased to be the mirror. It has that many Processes.
	Behind    bool   `msgpack:"b,omitempty"`
	Processes uint64 `msgpack:"n,omitempty"`
}

// Better reports whether the copy s must be preferred to t.
//
// A stored copy without doubt may still be an old snapshot of a disk, so the position counts for more. A final copy
// counts for most: whatever another has beyond it was never acknowledged.
func (s Standing) Better(t Standing) bool {
	switch order := s.Position.Compare(t.Position); {
	case s.Final != t.Final:
		return s.Final
	case order != 0:
		return order > 0
	}

	return t.Doubtful && !s.Doubtful
}
