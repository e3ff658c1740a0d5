package frame

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff/internal/record"
	"github.com/segue-cluster/segue/internal/wire"
)

// Idle processes of one kind travel together as a block. The source copies them while they
// remain available, the target converts and checks the copies, and one frame then cuts over
// those that have run no turn since. See docs/internals/blocks.md.

// MaxBlockMembers limits the processes of one block.
const MaxBlockMembers = 512

// A Block describes the block that a frame refers to.
type Block struct {
	ID uint32 // counts from 1 for each session and shard

	// These fields are set in a [KindBlock] frame, whose Record has the encoded members in the order of Keys.
	Kind        string
	Schema      uint32
	Fingerprint [8]byte
	Keys        []string
	Swap        bool // the target is the shard's mirror and has the states, so none are sent

	// Except holds ascending positions in Keys: of the members that the target rejected in
	// [KindChecked], and of those that are not cut over in [KindTake].
	Except []uint32
}

// Record returns the record of a member, without its reply table. It shares the memory of c.
func (b *Block) Record(ver uint64, c *Contents) record.Record {
	return record.Record{
		Ver: ver, Kind: b.Kind, Schema: b.Schema, Fingerprint: b.Fingerprint, Codec: record.CodecMsgpack,
		State: c.State, Residue: c.Residue, Timers: c.Timers, Ext: c.Ext, Piece: c.Piece,
	}
}

// Contents is the part of a block member that the host encodes and decodes: all but its version and reply table.
type Contents struct {
	record.Extras

	State   []byte
	Residue []byte
	// Value replaces State at a target that had to decode the state in order to check it.
	Value any
	// Wake is set by the target's check if the process has work to do without being called, such as a timer. The
	// member is then unpacked (taken out of its block and given to the host) no later than this long after the
	// block arrived.
	Wake time.Duration

	// Set when the member is unpacked.
	Arrived  int64 // when the block arrived, by this node's clock; the member's timers count from then
	Mirrored bool  // this node is its mirror, and does not run it
}

// A Member is one process of a block. It is encoded as its version, followed by the state, the
// residue, the reply table and the extras, each with its length in front. All numbers are varints.
type Member struct {
	Ver     uint64
	State   []byte
	Residue []byte
	Table   []byte // entries with their ages, as in a [record.Record]; empty if there are none
	Extras  []byte // see [record.AppendExtras]
}

// Append appends the encoding of m to data.
func (m *Member) Append(data []byte) []byte {
	data = binary.AppendUvarint(data, m.Ver)

	for _, field := range [][]byte{m.State, m.Residue, m.Table, m.Extras} {
		data = append(binary.AppendUvarint(data, uint64(len(field))), field...)
	}

	return data
}

// NextMember decodes the first member of data without copying it. It returns the member's
// encoded size, or 0 if it is truncated.
func NextMember(data []byte) (m Member, size int) {
	m.Ver, size = binary.Uvarint(data)
	if size <= 0 {
		return Member{}, 0
	}

	for _, field := range []*[]byte{&m.State, &m.Residue, &m.Table, &m.Extras} {
		length, n := binary.Uvarint(data[size:])
		if n <= 0 || length > uint64(len(data)-size-n) {
			return Member{}, 0
		}

		size += n + int(length)
		*field = data[size-int(length) : size : size]
	}

	return m, size
}

// Contents returns the host's part of m. Its state and residue share the memory of m.
func (m *Member) Contents() (Contents, error) {
	extras, err := record.DecodeExtras(m.Extras)

	return Contents{Extras: extras, State: m.State, Residue: m.Residue}, err
}

// The payloads of BLOCK, and of CHECKED, TAKE and TAKEN. They are part of the wire format.
type (
	blockBody struct {
		Session     segue.SessionID `msgpack:"s"`
		Shard       segue.ShardID   `msgpack:"h"`
		ID          uint32          `msgpack:"i"`
		Kind        string          `msgpack:"k"`
		Schema      uint32          `msgpack:"v"`
		Fingerprint [8]byte         `msgpack:"f"`
		Keys        []string        `msgpack:"n"`
		Members     []byte          `msgpack:"r"`
		// Extended is always set.
		//
		// Kept for 0.7.0: without it, that release decodes members that have no extras.
		Extended bool `msgpack:"e,omitempty"`
		Swap     bool `msgpack:"m,omitempty"`
	}
	blockStepBody struct {
		Session segue.SessionID `msgpack:"s"`
		Shard   segue.ShardID   `msgpack:"h"`
		ID      uint32          `msgpack:"i"`
		Except  []uint32        `msgpack:"x"`
		Hash    segue.Digest    `msgpack:"d"`
	}
)

func decodeBlock(payload []byte, now int64) (Frame, error) {
	b, err := decodeShared[blockBody](wire.Block, payload)
	if err == nil {
		err = b.validate()
	}

	if err != nil {
		return Frame{}, err
	}

	return Frame{
		Kind: KindBlock, Session: b.Session, Shard: b.Shard,
		Record: record.Sealed{Bytes: wire.Append(record.PieceMemory(), b.Members), At: now},
		Block: &Block{
			ID:          b.ID,
			Kind:        b.Kind,
			Schema:      b.Schema,
			Fingerprint: b.Fingerprint,
			Keys:        b.Keys,
			Swap:        b.Swap,
		},
	}, nil
}

func (b *blockBody) validate() error {
	if len(b.Keys) > MaxBlockMembers {
		return fmt.Errorf("block %d has %d members, but the limit is %d: %w", b.ID, len(b.Keys), MaxBlockMembers, segue.ErrBadRequest)
	}

	rest := b.Members

	for _, key := range b.Keys {
		if err := (segue.Address{Kind: b.Kind, Key: key}).Validate(); err != nil {
			return fmt.Errorf("block %d: %w", b.ID, err)
		}

		_, size := NextMember(rest)
		if size == 0 {
			return fmt.Errorf("block %d: the member %q is truncated: %w", b.ID, key, segue.ErrBadRequest)
		}

		rest = rest[size:]
	}

	if len(rest) > 0 {
		return fmt.Errorf("block %d has %d bytes after its last member: %w", b.ID, len(rest), segue.ErrBadRequest)
	}

	return nil
}
