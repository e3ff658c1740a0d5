package protocol

// envelopeBytes is the approximate overhead of a process in a checkpoint, beyond its address, state and replies.
const envelopeBytes = 64

// Footprint estimates the bytes that a replica in any role adds to a checkpoint, excluding the states that the host
// holds. The result versions is the sum of the versions in memory, so it changes whenever one of those states does.
func (r *Replica) Footprint() (bytes, versions uint64) {
	for addr, e := range r.dir.All(formCompacted | formPacked) {
		size := envelopeBytes + len(addr.Kind) + len(addr.Key)
		if e.form == formPacked {
			size += int(e.ref.block.members[e.ref.index].size)
		}

		bytes, versions = bytes+uint64(size), versions+e.ver
	}

	for addr, p := range r.procs {
		if p.disk&passive == 0 {
			size := envelopeBytes + len(addr.Kind) + len(addr.Key) + p.table.Size() + len(p.newest().Bytes)
			bytes, versions = bytes+uint64(size), versions+p.ver
		}
	}

	return bytes, versions
}
