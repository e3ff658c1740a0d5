package bench

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/segue-cluster/segue/internal/base/histogram"
	"github.com/segue-cluster/segue/internal/wire"
)

// Sizes of one write in the throughput, round-trip and fsync measurements, in bytes.
const (
	streamChunk = 64 << 10
	pingSize    = 64
	syncSize    = 4 << 10
)

// slice returns the time spent measuring each property of the machine.
func (b *bench) slice() time.Duration { return b.Duration / 8 }

// calibrate measures the machine's network, encoding and disk speed, as a reference for the other results.
func (b *bench) calibrate(ctx context.Context) error {
	return b.watched(ctx, "calibration", func(ctx context.Context) error {
		for _, secure := range [...]bool{false, true} {
			if err := b.network(ctx, secure); err != nil {
				return err
			}
		}

		if err := b.codecs(ctx); err != nil {
			return err
		}

		return b.disk(ctx)
	})
}

// network measures loopback throughput and latency. If secure is set, it uses the nodes' TLS settings.
func (b *bench) network(ctx context.Context, secure bool) error {
	name, pair := "tcp", tcpPair
	if secure {
		name, pair = "tls", b.tlsPair
	}

	p, err := pair(ctx)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	defer p.close()

	sent, took, err := p.stream(b.slice())
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}

	b.report.add("machine."+name+".throughput", mebibytes, float64(sent)/mebibyte/took.Seconds(), sent/streamChunk,
		"writes of 64 KiB to one stream over loopback")

	trips, err := p.ping(b.slice())
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}

	b.report.times("machine."+name+".round_trip", microseconds, &trips, "round trips of 64 bytes over loopback")

	return nil
}

// codecs measures the msgpack library, and Segue's strict codec on top of it. Both encode and decode one sample
// state, a shopping cart, on one CPU.
func (b *bench) codecs(ctx context.Context) error {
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
		{"machine.msgpack.decode", func() error { r.Reset(plain); _, err := d.decode(); return err }, "carts, with the plain " +
			"msgpack library"},
		{"codec.encode", func() error { _, err := wire.Marshal(one); return err }, "carts, with Segue's codec"},
		{"codec.decode", func() error { return wire.Unmarshal(own, new([]cartV1), wire.StateLimits()) }, "carts, with Segue's codec"},
	} {
		n, took, err := repeat(ctx, b.slice(), c.do)
		if err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}

		b.report.add(c.name, mebibytes, float64(n)*float64(len(plain))/mebibyte/took.Seconds(), n, c.of)
	}

	return nil
}

// disk measures the latency of an append followed by fsync.
func (b *bench) disk(ctx context.Context) error {
	f, err := os.Create(filepath.Join(b.dir, "sync"))
	if err != nil {
		return fmt.Errorf("create a file: %w", err)
	}
	defer f.Close()

	var times histogram.Histogram

	block := bytes.Repeat([]byte{'x'}, syncSize)

	_, _, err = repeat(ctx, b.slice(), func() error {
		began := time.Now()

		if _, err := f.Write(block); err != nil {
			return err
		}

		if err := f.Sync(); err != nil {
			return err
		}

		times.Add(time.Since(began))

		return nil
	})
	if err != nil {
		return fmt.Errorf("fsync: %w", err)
	}

	b.report.times("machine.fsync", microseconds, &times, "appends of 4 KiB with fsync, in the temporary directory")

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
