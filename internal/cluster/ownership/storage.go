package ownership

// A Storage says where a node stores the state of its durable processes.
type Storage uint8

// The types of storage, from the least protective. The numbers are part of the wire format.
const (
	StorageNone   Storage = iota
	StorageLocal          // in the node's data directory, so its shards wait for it while it is down
	StorageShared         // in a database: any node with that database can take its shards over
)

// The log records a member's storage in the two lowest bits of its start token. The tokens that Segue 0.1.0
// stored all have the lowest bit set, which reads as StorageNone.
const (
	startVolatile = 0b001
	startLocal    = 0b010
	startNonZero  = 0b100
)

// Tag returns the random start token start, with s encoded in its lowest bits.
func (s Storage) Tag(start uint64) uint64 {
	switch s {
	case StorageLocal:
		return start&^startVolatile | startLocal
	case StorageShared:
		return start&^(startVolatile|startLocal) | startNonZero
	case StorageNone:
	}

	return start | startVolatile
}

// StorageOf returns the storage that a start token records.
func StorageOf(start uint64) Storage {
	switch {
	case start == 0 || start&startVolatile != 0:
		return StorageNone
	case start&startLocal != 0:
		return StorageLocal
	}

	return StorageShared
}
