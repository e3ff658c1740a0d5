package bench

import (
	"bytes"
	"fmt"
	"io"

	"github.com/vmihailenco/msgpack/v5"
)

// The reference measurements that Segue is compared with, in calibrate.go and with Redis, use the msgpack library
// directly. Segue's codec adds checks, which would slow the reference down and so flatter Segue.

// plainEncoder encodes a sequence of carts into a reused buffer.
type plainEncoder struct {
	buf bytes.Buffer
	enc *msgpack.Encoder
}

// encode returns the encoding of carts, which is valid until the next call.
func (p *plainEncoder) encode(list []cartV1) ([]byte, error) {
	if p.enc == nil {
		p.enc = msgpack.NewEncoder(&p.buf)
	}

	p.buf.Reset()

	for i := range list {
		if err := p.enc.Encode(&list[i]); err != nil {
			return nil, fmt.Errorf("encode: %w", err)
		}
	}

	return p.buf.Bytes(), nil
}

// plainDecoder decodes the output of a [plainEncoder].
type plainDecoder struct{ dec *msgpack.Decoder }

func newPlainDecoder(r io.Reader) plainDecoder { return plainDecoder{msgpack.NewDecoder(r)} }

func (p plainDecoder) decode() error {
	if err := p.dec.Decode(new(cartV1)); err != nil {
		return fmt.Errorf("decode: %w", err)
	}

	return nil
}
