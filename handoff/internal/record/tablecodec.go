package record

import (
	"fmt"

	"github.com/segue-cluster/segue/internal/wire"
)

// An encoded reply table has the ages of its entries in place of their times, since clocks differ.

// appendAged appends the unexpired entries of a table, with their ages in place of their times.
func appendAged(dst, table []Entry, now int64) []Entry {
	for i := range table {
		if e := &table[i]; !e.expired(now) {
			dst = append(dst, *e)
			dst[len(dst)-1].At = now - e.At
		}
	}

	return dst
}

// tableAt builds a table from decoded entries, converting their ages, which are relative to at, back to times.
func tableAt(entries []Entry, at int64) Table {
	for i := range entries {
		entries[i].At = at - max(entries[i].At, 0)
	}

	return NewTable(entries)
}

// TakeTable removes the table from a record that arrived at the given time.
func TakeTable(r *Record, at int64) Table {
	entries := r.Table
	r.Table = nil

	return tableAt(entries, at)
}

// A TableEncoder encodes reply tables apart from their records, in memory that it reuses.
type TableEncoder struct {
	aged    []Entry
	encoded []byte
}

// Encode returns the unexpired entries, or no bytes if there are none. The result is valid until
// the next call.
func (e *TableEncoder) Encode(table []Entry, now int64) ([]byte, error) {
	e.aged = appendAged(e.aged[:0], table, now)
	if len(e.aged) == 0 {
		return nil, nil
	}

	b, err := wire.AppendState(e.encoded[:0], &e.aged)
	if err != nil {
		return nil, fmt.Errorf("encode the reply table: %w", err)
	}

	e.encoded = b

	return b, nil
}

// DecodeTable reverses [TableEncoder.Encode] for bytes that arrived at the given time.
func DecodeTable(b []byte, at int64) (Table, error) {
	if len(b) == 0 {
		return Table{}, nil
	}

	var entries []Entry
	if err := wire.Unmarshal(b, &entries, wire.TransferLimits()); err != nil {
		return Table{}, fmt.Errorf("decode the reply table: %w", err)
	}

	return tableAt(entries, at), nil
}
