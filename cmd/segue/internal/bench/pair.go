package bench

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/base/histogram"
	"github.com/segue-cluster/segue/internal/cluster/identity"
)

// pairTimeout is the deadline for all I/O on a pair.
const pairTimeout = 10 * time.Minute

// A pair holds both ends of a loopback connection. They close when the context of [tcpPair] is done.
type pair struct {
	near, far net.Conn
	release   func() bool // detaches the pair from that context
}

func (p *pair) close() {
	p.release()

	_ = p.near.Close()
	_ = p.far.Close()
}

// tcpPair opens a plain TCP connection over loopback.
func tcpPair(ctx context.Context) (*pair, error) {
	var (
		lc net.ListenConfig
		d  net.Dialer
	)

	ln, err := lc.Listen(ctx, "tcp", anyPort)
	if err != nil {
		return nil, fmt.Errorf("listen: %w", err)
	}
	defer ln.Close()

	near, err := d.DialContext(ctx, "tcp", ln.Addr().String())
	if err != nil {
		return nil, fmt.Errorf("dial: %w", err)
	}

	// The connection is in the queue of the listener: this does not block.
	far, err := ln.Accept()
	if err != nil {
		return nil, errors.Join(fmt.Errorf("accept: %w", err), near.Close())
	}

	p := &pair{near: near, far: far}
	p.release = context.AfterFunc(ctx, func() { _ = errors.Join(near.Close(), far.Close()) })
	until := time.Now().Add(pairTimeout)

	if err := errors.Join(near.SetDeadline(until), far.SetDeadline(until)); err != nil {
		p.close()

		return nil, fmt.Errorf("set a deadline: %w", err)
	}

	return p, nil
}

// newIdentity derives a new node identity from a cookie file.
func newIdentity(file string) (*identity.Identity, error) {
	cookie, err := identity.ReadCookieFile(file, identity.RequireStrong)
	if err != nil {
		return nil, err
	}

	keys, err := identity.Derive(cookie, "bench")
	if err != nil {
		return nil, err
	}

	return keys.NewIdentity(segue.NewNodeID())
}

// tlsPair opens a loopback connection with the nodes' TLS settings.
func (b *bench) tlsPair(ctx context.Context) (*pair, error) {
	const proto = "segue-bench/1"

	client, err := newIdentity(b.cookie)
	if err != nil {
		return nil, err
	}

	server, err := newIdentity(b.cookie)
	if err != nil {
		return nil, err
	}

	p, err := tcpPair(ctx)
	if err != nil {
		return nil, err
	}

	near, far := tls.Client(p.near, client.Client(server.Node(), proto)), tls.Server(p.far, server.Server(proto))

	if err := both(func() error { return near.HandshakeContext(ctx) }, func() error { return far.HandshakeContext(ctx) }); err != nil {
		p.close()

		return nil, fmt.Errorf("handshake: %w", err)
	}

	return &pair{near: near, far: far, release: p.release}, nil
}

// both runs f and g concurrently and joins their errors.
func both(f, g func() error) error {
	var (
		wg  sync.WaitGroup
		err error
	)

	wg.Go(func() { err = g() })

	other := f()

	wg.Wait()

	return errors.Join(other, err)
}

// stream writes to one end for d and reads from the other. A chunk that begins with 0 marks the end, because the
// connection must stay open for the next measurement.
func (p *pair) stream(d time.Duration) (sent uint64, took time.Duration, err error) {
	began := time.Now()

	write := func() error {
		chunk := make([]byte, streamChunk)
		chunk[0] = 1

		for last := false; !last; {
			last = time.Since(began) >= d
			if last {
				chunk[0] = 0
			}

			if _, err := p.near.Write(chunk); err != nil {
				return fmt.Errorf("write: %w", err)
			}
		}

		return nil
	}

	read := func() error {
		chunk := make([]byte, streamChunk)

		for chunk[0] = 1; chunk[0] != 0; sent += streamChunk {
			if _, err := io.ReadFull(p.far, chunk); err != nil {
				return fmt.Errorf("read: %w", err)
			}
		}

		return nil
	}

	err = both(write, read)

	return sent, time.Since(began), err
}

// ping measures round trips of a small message for d.
func (p *pair) ping(d time.Duration) (trips histogram.Histogram, err error) {
	const over = 1 // the first byte of the last ping

	answer := func() error {
		for b := make([]byte, pingSize); b[0] != over; {
			if _, err := io.ReadFull(p.far, b); err != nil {
				return fmt.Errorf("read: %w", err)
			}

			if _, err := p.far.Write(b); err != nil {
				return fmt.Errorf("write: %w", err)
			}
		}

		return nil
	}

	ask := func() error {
		b := make([]byte, pingSize)

		for began := time.Now(); b[0] != over; {
			at := time.Now()
			if at.Sub(began) >= d {
				b[0] = over
			}

			if _, err := p.near.Write(b); err != nil {
				return fmt.Errorf("write: %w", err)
			}

			if _, err := io.ReadFull(p.near, b); err != nil {
				return fmt.Errorf("read: %w", err)
			}

			trips.Add(time.Since(at))
		}

		return nil
	}

	err = both(ask, answer)

	return trips, err
}

// cutPort splits an address into host and port.
func cutPort(addr string) (host, port string, err error) {
	host, port, err = net.SplitHostPort(addr)
	if err != nil {
		return "", "", fmt.Errorf("address: %w", err)
	}

	return host, port, nil
}
