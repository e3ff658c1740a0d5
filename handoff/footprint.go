package handoff

import "github.com/segue-cluster/segue/handoff/internal/protocol"

// Footprint estimates the bytes that a replica adds to a checkpoint, excluding the states that the host holds. The result
// versions changes whenever one of those states does.
func Footprint(r *Replica) (bytes, versions uint64) { return protocol.Footprint(r) }
