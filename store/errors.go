package store

import (
	"errors"
	"fmt"

	"github.com/segue-cluster/segue"
)

// Conditions that every store reports. Compare with [errors.Is].
var (
	// ErrNotFound is returned by Get for a key without a record.
	ErrNotFound = errors.New("record not found")

	// ErrStaleToken is matched by a [*StaleError]. Stop serving the shards that it lists.
	ErrStaleToken = errors.New("stale fencing token")

	// ErrSuperseded is returned after a newer cluster has bound the store. Stop serving.
	ErrSuperseded = errors.New("store was taken over by a newer cluster")

	// ErrMismatch is returned by Bind if the records belong to a cluster with another name or
	// shard count.
	ErrMismatch = errors.New("store belongs to a different cluster")

	// ErrDamaged is returned for data that fails its checksum. It is a [*DamagedError] if the
	// damage is confined to one record. Never treat the data as absent.
	ErrDamaged = errors.New("stored data is damaged")

	// ErrFull is returned when the disk or a quota is exhausted. Retry later.
	ErrFull = errors.New("store is out of disk space")

	// ErrUnavailable is returned for an unreachable database, a failing disk, a closed store or
	// a call whose context ended. Retry later.
	ErrUnavailable = errors.New("store is unavailable")

	// ErrFormat is returned for a store that a later release has written.
	ErrFormat = errors.New("unsupported store format")

	// ErrInvalid is returned for a call that can never succeed, such as an oversized key or a
	// Write before Bind. Nothing was written.
	ErrInvalid = errors.New("invalid store request")
)

// A StaleError lists every shard for which a Write had a lower fencing token than the store. The Write was refused
// as a whole, although an earlier attempt may have taken effect while its tokens were still valid. Repeat the
// Write without the batches of those shards.
type StaleError struct {
	Current map[segue.ShardID]segue.Token // the token that each of these shards has
}

// Error names the lowest stale shard.
func (e *StaleError) Error() string {
	first := ^segue.ShardID(0)
	for shard := range e.Current {
		first = min(first, shard)
	}

	text := fmt.Sprintf("%v: shard %d was claimed with token %s", ErrStaleToken, first, e.Current[first])
	if len(e.Current) > 1 {
		text += fmt.Sprintf(" (%d shards are affected)", len(e.Current))
	}

	return text
}

// Unwrap returns [ErrStaleToken] and [segue.ErrFenced].
func (*StaleError) Unwrap() []error { return []error{ErrStaleToken, segue.ErrFenced} }

// A DamagedError identifies a record that fails its checksum. Other records remain readable,
// and this one can be replaced or deleted.
type DamagedError struct {
	Shard segue.ShardID
	Key   []byte
}

// Error names the record.
func (e *DamagedError) Error() string {
	return fmt.Sprintf("%v: checksum mismatch in record %q of shard %d", ErrDamaged, e.Key, e.Shard)
}

// Unwrap returns [ErrDamaged].
func (*DamagedError) Unwrap() error { return ErrDamaged }
