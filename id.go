package segue

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// A NodeID identifies a node permanently. It is a random UUID (RFC 9562, version 4), generated
// together with the node's Raft log and never reused. The zero NodeID means "no node".
type NodeID [16]byte

// NewNodeID returns a random node ID.
func NewNodeID() NodeID {
	var id NodeID
	_, _ = rand.Read(id[:])   // crypto/rand.Read never fails: it ends the program instead
	id[6] = id[6]&0x0f | 0x40 // version 4
	id[8] = id[8]&0x3f | 0x80 // variant of RFC 9562

	return id
}

// ParseNodeID parses a UUID, as [NodeID.String] returns it for a nonzero ID.
func ParseNodeID(s string) (NodeID, error) {
	var id NodeID
	if len(s) != 36 || s[8] != '-' || s[13] != '-' || s[18] != '-' || s[23] != '-' {
		return NodeID{}, fmt.Errorf("node id %q is not a UUID of the form xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx", s)
	}

	digits := s[:8] + s[9:13] + s[14:18] + s[19:23] + s[24:]
	if _, err := hex.Decode(id[:], []byte(digits)); err != nil {
		return NodeID{}, fmt.Errorf("node id %q: %w", s, err)
	}

	return id, nil
}

// IsZero reports whether id is the zero NodeID.
func (id NodeID) IsZero() bool { return id == NodeID{} }

// String returns the lower-case UUID form, or "-" for the zero id.
func (id NodeID) String() string {
	if id.IsZero() {
		return "-"
	}

	h := hex.EncodeToString(id[:])

	return h[:8] + "-" + h[8:12] + "-" + h[12:16] + "-" + h[16:20] + "-" + h[20:]
}

// MarshalText returns [NodeID.String], or empty text for the zero ID.
func (id NodeID) MarshalText() ([]byte, error) {
	if id.IsZero() {
		return nil, nil
	}

	return []byte(id.String()), nil
}

// UnmarshalText parses the format of [NodeID.MarshalText].
func (id *NodeID) UnmarshalText(b []byte) error {
	if len(b) == 0 {
		*id = NodeID{}

		return nil
	}

	v, err := ParseNodeID(string(b))
	if err != nil {
		return err
	}

	*id = v

	return nil
}

// An Incarnation identifies one run of a node by the Raft index at which it joined. The
// protocol treats two incarnations of a node as different nodes. Zero means "not joined".
type Incarnation uint64

// A ShardID identifies a hash bucket of processes, the unit of ownership. Shards are numbered
// from 0, and their count is fixed when the cluster forms.
type ShardID uint32

// An Epoch identifies one period of a shard's ownership. It is the Raft index of the entry
// that changed the owner or ended a session.
//
// Invariant: a shard's epoch only increases, and each epoch has at most one owner.
type Epoch uint64

// A SessionID numbers the handoff sessions of one shard. Zero means "no session".
//
// Invariant: a shard's session IDs only increase.
type SessionID uint64

// A Revision numbers the rollouts of a cluster in the order in which they were committed. It is independent of
// release versions: an undo, which returns to an older release, also gets a higher revision.
type Revision uint64

// A Token is the fencing token of work done for a process. Every reply carries one. A
// process's tokens never decrease, wherever it runs. An external store that records the
// highest token of each process and rejects lower ones is therefore safe from former owners
// and from writes that were rolled back. Tokens of different processes are not comparable,
// even within a shard.
type Token struct {
	// Generation increases only when a cluster is recovered by force, or formed again on a shared store.
	Generation uint64
	// Epoch is the ownership epoch in which the work was done.
	Epoch Epoch
	// Session is the shard's open handoff session, or 0 if there was none.
	Session SessionID
}

// Compare returns -1, 0 or +1 if t is older than, equal to or newer than o. Fields are
// compared in declaration order.
func (t Token) Compare(o Token) int {
	for _, d := range [3][2]uint64{
		{t.Generation, o.Generation},
		{uint64(t.Epoch), uint64(o.Epoch)},
		{uint64(t.Session), uint64(o.Session)},
	} {
		switch {
		case d[0] < d[1]:
			return -1
		case d[0] > d[1]:
			return +1
		}
	}

	return 0
}

// String returns "generation.epoch.session" in decimal.
func (t Token) String() string {
	b := strconv.AppendUint(nil, t.Generation, 10)
	b = append(b, '.')
	b = strconv.AppendUint(b, uint64(t.Epoch), 10)
	b = append(b, '.')
	b = strconv.AppendUint(b, uint64(t.Session), 10)

	return string(b)
}

// ParseToken parses the format of [Token.String].
func ParseToken(s string) (Token, error) {
	var fields [3]uint64

	parts := strings.Split(s, ".")
	if len(parts) != len(fields) {
		return Token{}, fmt.Errorf("token %q is not of the form generation.epoch.session", s)
	}

	for i, part := range parts {
		v, err := strconv.ParseUint(part, 10, 64)
		if err != nil {
			return Token{}, fmt.Errorf("token %q: %w", s, errors.Unwrap(err))
		}

		fields[i] = v
	}

	return Token{Generation: fields[0], Epoch: Epoch(fields[1]), Session: SessionID(fields[2])}, nil
}
