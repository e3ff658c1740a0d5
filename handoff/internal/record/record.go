package record

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/wire"
)

// A Record is a process in the form in which it is sent and stored, with everything that
// another node needs to continue it. Fields may be appended. A release preserves entries of
// Ext that it does not know.
type Record struct {
	Ver         uint64            `msgpack:"v"`
	Kind        string            `msgpack:"k"`
	Schema      uint32            `msgpack:"s"` // version of the state
	Fingerprint [8]byte           `msgpack:"f"` // of its shape
	Codec       Codec             `msgpack:"c"`
	State       []byte            `msgpack:"d"`
	Residue     []byte            `msgpack:"r"` // data that version Schema cannot hold
	Table       []Entry           `msgpack:"t"` // the reply table, with ages in place of times, since the clocks of nodes differ
	Timers      []Timer           `msgpack:"i"`
	Outbox      []Outgoing        `msgpack:"o"`
	Ext         map[string][]byte `msgpack:"x"`
	// Piece is set if State omits the entries of its containers. It holds the entries that changed since the last
	// chunk or the base version. The host encodes it.
	Piece []byte `msgpack:"e,omitempty"`
	// Pieces is the [ChainPiece] hash of the chunks that preceded the record.
	Pieces segue.Digest `msgpack:"p,omitempty"`
}

// ChainPiece extends the hash of a sequence of chunks by one chunk. The hash of the empty
// sequence is zero.
func ChainPiece(before segue.Digest, piece []byte) segue.Digest {
	h := sha256.New()
	h.Write(before[:])
	h.Write(piece)

	return segue.Digest(h.Sum(nil))
}

// A Timer is a message that a process sends to itself later.
type Timer struct {
	ID        string `msgpack:"i"`
	Remaining int64  `msgpack:"r"` // nanoseconds, when the record was made
	Body      Body   `msgpack:"b"`
}

// An Outgoing is a message to another process that was not acknowledged yet.
type Outgoing struct {
	To      string  `msgpack:"t"` // address
	Request Request `msgpack:"r"`
	// Note holds the sender's history of earlier delivery attempts. The host sets it when it lists the outbox for
	// delivery; it is empty inside a [Record].
	Note []byte `msgpack:"n,omitempty"`
}

// ExtDeadLetters is the entry of [Record].Ext in which the host keeps a process's
// undeliverable messages. Like its outbox, they outlive the process. It is part of the wire
// format.
const ExtDeadLetters = "dead-letters"

// ExtPoisoned is the entry of [Record].Ext that says why a process is poisoned. The codec of such a record is
// [CodecLost], so that releases that do not know the entry treat the process as lost. It is part of the wire
// format.
const ExtPoisoned = "poisoned"

// ExtStaged is the entry of [Record].Ext that holds a restored process until the restore releases
// it. The record around it has no state. It is part of the wire format.
const ExtStaged = "staged"

// ExtShelf is the entry of [Record].Ext that holds the state and the timers of another major version
// of the kind, for an undo. It outlives the process. It is part of the wire format.
const ExtShelf = "shelf"

// Poisoned reports whether a panic has discarded the state of the record's process.
func (r *Record) Poisoned() bool { return r.Codec == CodecLost && len(r.Ext[ExtPoisoned]) > 0 }

// Exists reports whether the record has a state, or undelivered messages of a process that has
// ended.
func (r *Record) Exists() bool {
	return r.Codec == CodecMsgpack || (r.Codec == CodecNone && HasMessages(r))
}

// HasMessages reports whether a record has undelivered messages, or a staged or shelved process.
func HasMessages(r *Record) bool {
	return len(r.Outbox)+len(r.Ext[ExtDeadLetters])+len(r.Ext[ExtStaged])+len(r.Ext[ExtShelf]) > 0
}

// Usual sizes in bytes.
const (
	recordHead   = 256 // of a record without its state
	outgoingHead = 96  // of an [Outgoing] without its address and body
)

// expectedSize estimates the bytes of the encoded record.
func (r *Record) expectedSize() int {
	size := len(r.State) + len(r.Piece) + len(r.Residue) + recordHead
	for _, entry := range r.Ext {
		size += len(entry)
	}

	for i := range r.Outbox {
		size += outgoingHead + len(r.Outbox[i].To) + len(r.Outbox[i].Request.Body.Bytes)
	}

	return size
}

// Seal encodes a record of up to 1.25 GiB with the given reply table, whose times become ages relative to now. It
// overwrites r.Table, reusing its memory.
func (r *Record) Seal(table []Entry, now int64) (Sealed, error) {
	s, err := r.SealUnhashed(table, now)
	if err == nil {
		s.Hash = sha256.Sum256(s.Bytes)
	}

	return s, err
}

// SealUnhashed is [Record.Seal] for a record that is not sent as it is, and so needs no hash.
func (r *Record) SealUnhashed(table []Entry, now int64) (Sealed, error) {
	r.Table = r.Table[:0]
	if r.Table == nil {
		r.Table = []Entry{} // an empty table and nil have different encodings
	}

	r.Table = appendAged(r.Table, table, now)

	b, err := wire.AppendState(recordMemory(r.expectedSize()), r)
	if err != nil {
		return Sealed{}, fmt.Errorf("encode record: %w", err)
	}

	return Sealed{Ver: r.Ver, Bytes: b}, nil
}

// Open decodes a sealed record and returns its table separately. Times are relative to now.
func (s Sealed) Open(now int64) (Record, Table, error) {
	s, err := s.open(now)
	if err != nil {
		return Record{}, Table{}, err
	}

	r, err := s.Record(now)

	return r, tableAt(slices.Clone(s.Opened.Table), s.At), err
}

// Record is Open without the table.
func (s Sealed) Record(now int64) (Record, error) {
	s, err := s.open(now)
	if err != nil {
		return Record{}, err
	}

	r := *s.Opened
	r.Table = nil
	r.Ext = maps.Clone(r.Ext)
	r.Timers = slices.Clone(r.Timers)
	r.elapse(now - s.At)

	return r, nil
}

// Take is Record for the sole owner of s, which must not use s afterwards. The result may be
// modified, and recycled with [Record.Free].
func (s Sealed) Take(now int64) (*Record, error) {
	s, err := s.open(now)
	if err != nil {
		return nil, err
	}

	s.Opened.Table = nil
	s.Opened.elapse(now - s.At)

	return s.Opened, nil
}

func (r *Record) elapse(d int64) {
	for i := range r.Timers {
		r.Timers[i].Remaining -= d
	}
}

// open returns s with its record decoded, unless it already is.
func (s Sealed) open(now int64) (_ Sealed, err error) {
	s.At = cmp.Or(s.At, now)
	if s.Opened == nil {
		s.Opened, err = Decode(s.Bytes)
	}

	return s, err
}

// Decode decodes a record, which refers to the memory of b.
func Decode(b []byte) (*Record, error) {
	r := openRecords.Get().(*Record)
	if err := wire.UnmarshalShared(b, r, wire.TransferLimits()); err != nil {
		return nil, fmt.Errorf("decode record: %w", err)
	}

	return r, nil
}

// A Sealed is an encoded record. It is decoded only on demand.
type Sealed struct {
	Ver   uint64       // of the state inside
	Bytes []byte       // the record; read-only until [FreeRecord]
	Hash  segue.Digest // SHA-256 of Bytes
	At    int64        // when the record arrived, by this node's clock in nanoseconds; 0 means now
	// Base is the version on which the record builds, if it is a delta: a patch, or a record with
	// only those entries of a large state that changed since. 0: it is whole.
	Base uint64
	// Patched is set if the record was rebuilt from a patch. Hash is then that of the patch.
	Patched bool
	// Opened is the decoded record, if it was already needed. It is read-only.
	Opened *Record
}

// Clone returns s with its bytes in new memory, which may be passed to [FreeRecord].
func (s Sealed) Clone() Sealed {
	s.Bytes = wire.Append(recordMemory(len(s.Bytes)), s.Bytes)

	return s
}

// Amend returns s with a change applied to its record.
func (s Sealed) Amend(now int64, change func(*Record) error) (Sealed, error) {
	r, table, err := s.Open(now)
	if err == nil {
		err = change(&r)
	}

	if err != nil {
		return Sealed{}, err
	}

	return r.Seal(table.WithLog(now), now)
}
