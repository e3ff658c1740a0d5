package diskstore

import (
	"unsafe"

	"go.etcd.io/bbolt"
	"golang.org/x/sys/unix"
)

// maxResident is the size of a file that may stay resident as a whole.
const maxResident = 8 << 20

// mapping returns the file as bbolt has mapped it, until tx ends. It must not be used for a read-only file, which [inspect] has not
// checked: the mapping of a truncated file is shorter than tx.Size.
func mapping(tx *bbolt.Tx) []byte {
	return unsafe.Slice((*byte)(unsafe.Add(nil, tx.DB().Info().Data)), tx.Size()) //nolint:gosec // the mapping covers tx.Size
}

// release removes the pages that earlier transactions have read from this program's resident memory. They stay in the page cache.
// A fold or a check reads each page once, and would otherwise leave the whole file resident.
func release(tx *bbolt.Tx) {
	if tx.Size() > maxResident && !tx.DB().IsReadOnly() {
		_ = unix.Madvise(mapping(tx), unix.MADV_DONTNEED) // only advice; the mapping is shared and read-only
	}
}
