package record

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
)

// A stored entry is a header, reply table entries in msgpack, and a record. It is a disk format. The header has
// the format version (1 byte), the Unix time in milliseconds at which the record was made (8 bytes, big-endian),
// and four varints: the record's version, the version on which a delta builds, the session that sent the record's
// chunks, and the length of the table.
const (
	entryFormat = 1
	entryFixed  = 9
	entryHeader = entryFixed + 4*binary.MaxVarintLen64
)

// MaxStoredPart is the size above which a stored entry is split over several keys.
const MaxStoredPart = 16 << 20

// maxAging limits how much the time between two entries of a chain ages the reply table. A
// longer gap may have been an outage, which must not expire request IDs.
const maxAging = time.Second

// ErrEntryFormat is returned for an entry that a later release has written.
var ErrEntryFormat = errors.New("unsupported format of a stored entry")

var errTruncatedEntry = errors.New("truncated entry")

var tableEncoders = sync.Pool{New: func() any { return new(TableEncoder) }}

func (e *TableEncoder) free() {
	clear(e.aged)

	if cap(e.encoded) <= MaxSpare {
		tableEncoders.Put(e)
	}
}

// EncodeEntry returns a stored entry, whose memory may be passed to [FreeRecord]. Without bytes
// in the record it stands for a process whose state is not stored.
func EncodeEntry(record *Sealed, ver uint64, session segue.SessionID, table []Entry, now int64) []byte {
	encoder := tableEncoders.Get().(*TableEncoder)
	defer encoder.free()

	replies, err := encoder.Encode(table, now)
	if err != nil {
		panic(fmt.Sprintf("handoff: %v", err)) // a table holds only numbers, text and bytes
	}

	return wire.Append(beginEntry(len(record.Bytes), ver, record.Base, session, replies), record.Bytes)
}

// beginEntry returns an entry up to its record, with room for a record of the given size.
func beginEntry(size int, ver, base uint64, session segue.SessionID, replies []byte) []byte {
	b := binary.BigEndian.AppendUint64(append(recordMemory(entryHeader+len(replies)+size), entryFormat), 0)

	for _, n := range [...]uint64{ver, base, uint64(session), uint64(len(replies))} {
		b = binary.AppendUvarint(b, n)
	}

	return append(b, replies...)
}

// StampEntry sets the time at which the record of an entry was made.
func StampEntry(entry []byte, made time.Time) {
	binary.BigEndian.PutUint64(entry[1:], uint64(made.UnixMilli()))
}

// A Chain replays the stored entries of one process: a snapshot, then updates.
type Chain struct {
	Ver uint64
	// Records has the newest whole record, then the deltas since. It is empty if the state is
	// not stored. They refer to the memory of the entries.
	Records []Sealed
	// Session is the handoff session that sent the chunks on which Records[0] builds; 0 if there are none.
	Session segue.SessionID
	// Made is when the last record was made.
	Made time.Time
	// Gap is set if [Chain.Add] failed because a version is missing, as when an update was appended after a
	// rewind. The chain is still valid up to that version.
	Gap bool

	table Table
	clock int64 // the time by which table ages; each entry advances it by up to maxAging
}

// Add applies the next entry. The first is the snapshot.
func (c *Chain) Add(entry []byte, l *Limits) error {
	e, err := decodeEntry(entry)
	first := c.clock == 0

	switch {
	case err != nil:
		return err
	case !first && e.record.Ver <= c.Ver:
		return nil // the snapshot includes it
	case !first && e.record.Ver != c.Ver+1, e.record.Base != 0 && len(c.Records) == 0:
		c.Gap = len(c.Records) > 0

		return fmt.Errorf("version %d follows version %d", e.record.Ver, c.Ver)
	}

	c.clock += 1 + int64(min(max(e.made.Sub(c.Made), 0), maxAging))
	c.Ver, c.Made = e.record.Ver, e.made

	for i := range e.table {
		e.table[i].At = c.clock - e.table[i].At
	}

	if first {
		c.table = NewTable(e.table)
	} else {
		for i := range e.table {
			c.table.Put(e.table[i], l)
		}
	}

	if e.record.Base == 0 {
		c.Records, c.Session = nil, e.session
	}

	if len(e.record.Bytes) > 0 {
		c.Records = append(c.Records, e.record)
	}

	return nil
}

// Table returns the reply table, with its times shifted so that the last write appears to have happened at now.
func (c *Chain) Table(now int64) Table {
	var entries []Entry

	for _, e := range c.table.WithLog(c.clock) {
		if !e.expired(c.clock) {
			e.At += now - c.clock
			entries = append(entries, e)
		}
	}

	return NewTable(entries)
}

// Snapshot returns one entry that replaces the chain, given its self-contained record.
func (c *Chain) Snapshot(record Sealed) []byte {
	entry := EncodeEntry(&record, c.Ver, 0, c.table.WithLog(c.clock), c.clock)
	StampEntry(entry, c.Made)

	return entry
}

type storedEntry struct {
	made    time.Time
	session segue.SessionID
	table   []Entry // each At is an age, not a time
	record  Sealed
}

func decodeEntry(b []byte) (e storedEntry, err error) {
	switch {
	case len(b) < entryFixed:
		return e, errTruncatedEntry
	case b[0] != entryFormat:
		return e, fmt.Errorf("%w: %d", ErrEntryFormat, b[0])
	}

	e.made, b = time.UnixMilli(int64(binary.BigEndian.Uint64(b[1:]))), b[entryFixed:]

	var size uint64

	for _, field := range [...]*uint64{&e.record.Ver, &e.record.Base, (*uint64)(&e.session), &size} {
		v, n := binary.Uvarint(b)
		if n <= 0 {
			return e, errTruncatedEntry
		}

		*field, b = v, b[n:]
	}

	if size > uint64(len(b)) {
		return e, errTruncatedEntry
	}

	e.record.Bytes = b[size:]
	if size > 0 {
		if err := wire.Unmarshal(b[:size], &e.table, wire.TransferLimits()); err != nil {
			return e, fmt.Errorf("reply table: %w", err)
		}
	}

	return e, nil
}
