package coverage

import "github.com/segue-cluster/segue"

// A Census is the number of a set of processes and the sum of their hashes. It is a disk format, including the hash.
type Census struct {
	Count int    `msgpack:"n"`
	Sum   uint64 `msgpack:"s"`
}

// Add counts a process.
func (c *Census) Add(addr segue.Address) {
	c.Count++
	c.Sum += hash(addr)
}

// Remove undoes [Census.Add].
func (c *Census) Remove(addr segue.Address) {
	c.Count--
	c.Sum -= hash(addr)
}

// covers reports whether c may include every process of stated. A surplus is legitimate: a copy stores a process
// before it knows whether that exists, and keeps a mark for each lost one.
func (c *Census) covers(stated Census) bool { return *c == stated || c.Count > stated.Count }

// hash is FNV-1a of "kind/key/", followed by a mixing step. Without that step, similar keys have equal sums.
func hash(addr segue.Address) uint64 {
	const offset, prime, mix = 14695981039346656037, 1099511628211, 0xd6e8feb86659fd93

	h := uint64(offset)

	for _, part := range [...]string{addr.Kind, addr.Key} {
		for i := range len(part) {
			h = (h ^ uint64(part[i])) * prime
		}

		h = (h ^ '/') * prime
	}

	h = (h ^ h>>32) * mix

	return h ^ h>>32
}
