package record

import (
	"fmt"
	"time"

	"github.com/segue-cluster/segue/internal/wire"
)

// Extras are the fields of a [Record] that most idle processes lack. A member of a block carries
// them apart from its state. They are part of the wire format.
type Extras struct {
	Timers []Timer           `msgpack:"i,omitempty"`
	Ext    map[string][]byte `msgpack:"x,omitempty"`
	Piece  []byte            `msgpack:"e,omitempty"` // has all entries of the state's containers

	// Idle is how long the process had been unused when it was packed, 0 if unknown. Unlike the other fields, it
	// is not part of a [Record].
	Idle time.Duration `msgpack:"u,omitempty"`
}

// Empty reports whether no field is set.
func (x *Extras) Empty() bool { return len(x.Timers)+len(x.Ext)+len(x.Piece) == 0 && x.Idle == 0 }

// AppendExtras appends the encoding of x, which has no bytes if x is empty.
func AppendExtras(dst []byte, x *Extras) ([]byte, error) {
	if x.Empty() {
		return dst, nil
	}

	dst, err := wire.AppendState(dst, new(*x)) // passing x itself would make it escape to the heap, even when it is empty
	if err != nil {
		return nil, fmt.Errorf("encode timers and entries: %w", err)
	}

	return dst, nil
}

// DecodeExtras reverses [AppendExtras]. The result does not refer to b.
func DecodeExtras(b []byte) (Extras, error) {
	if len(b) == 0 {
		return Extras{}, nil
	}

	var x Extras
	if err := wire.Unmarshal(b, &x, wire.TransferLimits()); err != nil {
		return Extras{}, fmt.Errorf("decode timers and entries: %w", err)
	}

	return x, nil
}

// EncodeSnapshot returns a snapshot in the store's format. Unlike [EncodeEntry], it takes a record that is not
// encoded yet, and a reply table that already is.
func EncodeSnapshot(r *Record, replies []byte) ([]byte, error) {
	entry, err := wire.AppendState(beginEntry(r.expectedSize(), r.Ver, 0, 0, replies), r)
	if err != nil {
		return nil, fmt.Errorf("encode record: %w", err)
	}

	return entry, nil
}
