package coverage

import (
	"fmt"

	"github.com/segue-cluster/segue"
)

// Versions sums up which version of each process a copy holds. Unlike a [Census], it is computed from the content. It
// includes ended and lost processes for as long as the copy remembers their versions. It is a wire format.
type Versions struct {
	Count uint64 `msgpack:"n"` // processes that have had a write
	Total uint64 `msgpack:"t"` // the sum of their versions
	Hash  uint64 `msgpack:"s"` // the same, with each version weighted by the hash of its address
}

// Add counts a process. Version 0 precedes the first write, and equals absence.
func (v *Versions) Add(addr segue.Address, ver uint64) {
	if ver > 0 {
		v.Merge(Versions{Count: 1, Total: ver, Hash: (hash(addr) | 1) * ver})
	}
}

// Remove undoes [Versions.Add].
func (v *Versions) Remove(addr segue.Address, ver uint64) {
	var one Versions

	one.Add(addr, ver)
	v.Merge(Versions{Count: -one.Count, Total: -one.Total, Hash: -one.Hash})
}

// Merge adds the processes of another part of the copy.
func (v *Versions) Merge(part Versions) {
	v.Count += part.Count
	v.Total += part.Total
	v.Hash += part.Hash
}

// Ahead reports whether v has more writes than other, and no fewer processes.
func (v *Versions) Ahead(other Versions) bool { return v.Total > other.Total && v.Count >= other.Count }

// String describes v for a log.
func (v *Versions) String() string {
	return fmt.Sprintf("%d processes with %d writes (hash %016x)", v.Count, v.Total, v.Hash)
}
