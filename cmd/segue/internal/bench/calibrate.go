package bench

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/segue-cluster/segue/internal/wire"
)

// calibrate measures the machine's speed, as a reference for the other results. The msgpack library, and Segue's
// strict codec on top of it, each encode and decode one sample state, a shopping cart, on one CPU.
func (b *bench) calibrate(ctx context.Context) error {
	one := []cartV1{newCart(1, b.Size)}

	var p plainEncoder

	plain, err := p.encode(one)
	if err != nil {
		return err
	}

	r := bytes.NewReader(plain)
	d := newPlainDecoder(r)

	own, err := wire.Marshal(one)
	if err != nil {
		return err
	}

	for _, c := range [...]struct {
		name string
		do   func() error
		of   string
	}{
		{"machine.msgpack.encode", func() error { _, err := p.encode(one); return err }, "carts, with the plain msgpack library"},
		{"machine.msgpack.decode", func() error { r.Reset(plain); return d.decode() }, "carts, with the plain " +
			"msgpack library"},
		{"codec.encode", func() error { _, err := wire.Marshal(one); return err }, "carts, with Segue's codec"},
		{"codec.decode", func() error { return wire.Unmarshal(own, new([]cartV1), wire.StateLimits()) }, "carts, with Segue's codec"},
	} {
		n, took, err := repeat(ctx, b.Duration/8, c.do)
		if err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}

		b.report.add(c.name, mebibytes, float64(n)*float64(len(plain))/mebibyte/took.Seconds(), n, c.of)
	}

	return nil
}

// repeat calls f in a loop until d has passed, f fails or ctx is done.
func repeat(ctx context.Context, d time.Duration, f func() error) (n uint64, took time.Duration, err error) {
	began := time.Now()

	for took < d && ctx.Err() == nil {
		if err := f(); err != nil {
			return n, took, err
		}

		n++
		took = time.Since(began)
	}

	return n, took, ctx.Err()
}
