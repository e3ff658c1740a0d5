package schema

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/segue-cluster/segue/internal/wire"
)

// maxPooledFields is the capacity of the largest Doc that is returned to the pool.
const maxPooledFields = 1024

// decode converts the state to a Go value, which zero allocates.
func (m *migration) decode(zero func() any) error {
	if m.value != nil {
		return nil
	}

	raw, err := m.encode()
	if err != nil {
		return err
	}

	v := zero()
	if err := unmarshal(raw, v, m.chain.limits); err != nil {
		return err
	}

	m.raw = nil
	m.value = v
	m.coded = raw

	return nil
}

// split converts the state to a [Doc] of undecoded fields.
func (m *migration) split() error {
	if m.doc != nil {
		return nil
	}

	raw, err := m.encode()
	if err != nil {
		return err
	}

	if err := m.chain.splits(m.at, raw); err != nil {
		return err
	}

	d, ok := m.chain.docs.Get().(*Doc)
	if !ok {
		return failure(ClassDecode, errors.New("unexpected type in the document pool"))
	}

	d.limits, d.nested = m.chain.limits, false
	d.fields, err = wire.SplitMap(raw, d.fields[:0])
	if err != nil {
		return classify(err)
	}

	m.raw, m.doc = nil, d

	return nil
}

// splits returns an error if raw has too many bytes or fields to be split into a [Doc]. No other limit matters
// here: [wire.SplitMap] allocates only for each top-level field, and values are checked when they are decoded.
func (c *chain) splits(v Version, raw []byte) error {
	if len(raw) > c.maxBytes {
		return failure(ClassLimit, fmt.Errorf("%d bytes, at most %d are allowed", len(raw), c.maxBytes))
	}

	if n, most := mapLen(raw), len(c.at(v).fields); n > most {
		return failure(ClassDecode, fmt.Errorf("%d fields, but version %d has %d", n, v, most))
	}

	return nil
}

// mapLen returns the entry count in a msgpack map header, or -1 if b is not a map.
func mapLen(b []byte) int {
	switch {
	case len(b) >= 1 && b[0]&0xf0 == 0x80:
		return int(b[0] & 0x0f)
	case len(b) >= 3 && b[0] == 0xde:
		return int(binary.BigEndian.Uint16(b[1:]))
	case len(b) >= 5 && b[0] == 0xdf:
		return int(binary.BigEndian.Uint32(b[1:]))
	}

	return -1
}

// bytes returns the encoded state. Unlike encode, it also retains the Go value, if there is one.
func (m *migration) bytes() ([]byte, error) {
	if m.value == nil {
		return m.encode()
	}

	if m.coded == nil {
		b, err := marshalInto(m.scratch.take(), m.value)
		if err != nil {
			return nil, err
		}

		m.scratch.keep(b)
		m.coded = b
	}

	return m.coded, nil
}

// encode converts the state to bytes and returns them.
func (m *migration) encode() ([]byte, error) {
	switch {
	case m.doc != nil:
		b, err := m.doc.encode(m.chain.at(m.at).slots)
		if err != nil {
			return nil, err
		}

		m.raw = b
		m.release()
	case m.value != nil:
		b, err := m.bytes()
		if err != nil {
			return nil, err
		}

		m.raw = b
		m.value = nil
		m.coded = nil
	}

	return m.raw, nil
}

// release gives the document back to the pool, if there is one.
func (m *migration) release() {
	d := m.doc
	if d == nil {
		return
	}

	m.doc = nil
	clear(d.fields) // the pool must not retain the input that the fields point into

	if cap(d.fields) <= maxPooledFields {
		m.chain.docs.Put(d)
	}
}
