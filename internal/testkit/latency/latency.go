// Package latency delays the traffic between real processes on loopback. It uses proxies, and so needs no privileges.
// It does not imitate TCP's handshake or congestion control.
package latency

import (
	"bytes"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	readBytes = 64 << 10
	maxReads  = 4096 // on their way in one direction; further data waits in the socket
)

// A Network is a set of proxies with a common round-trip time. The zero value delays nothing.
type Network struct {
	oneWay atomic.Int64
}

// SetRoundTrip changes the round-trip time, also of open connections. Any goroutine may call it.
func (n *Network) SetRoundTrip(d time.Duration) { n.oneWay.Store(int64(d / 2)) }

// Forward passes TCP connections and UDP packets from the address outer to inner. Packets go one way: a reply must be
// sent to the outer address of its receiver. After stop, outer refuses connections; the open ones continue until an end closes.
//
//nolint:noctx // no call blocks on loopback
func (n *Network) Forward(outer, inner string) (stop func(), err error) {
	streams, streamsErr := net.Listen("tcp", outer)
	in, inErr := net.ListenPacket("udp", outer)
	out, outErr := net.Dial("udp", inner)

	stop = sync.OnceFunc(func() {
		syscall.ForkLock.RLock() // a child that is being forked would keep the ports bound
		defer syscall.ForkLock.RUnlock()

		for _, socket := range []io.Closer{streams, in, out} {
			if socket != nil {
				_ = socket.Close() // nothing is buffered
			}
		}
	})

	if err := errors.Join(streamsErr, inErr, outErr); err != nil {
		stop()

		return nil, err
	}

	go n.carry(in.(io.Reader), func(packet []byte) { _, _ = out.Write(packet) }) // packets may be lost

	go func() {
		for client, err := streams.Accept(); err == nil; client, err = streams.Accept() {
			go n.connect(client, inner)
		}
	}()

	return stop, nil
}

// connect joins a client with a new connection to inner.
func (n *Network) connect(client net.Conn, inner string) {
	defer client.Close()

	server, err := net.Dial("tcp", inner) //nolint:noctx // it does not block on loopback
	if err != nil {
		return
	}
	defer server.Close()

	var directions sync.WaitGroup

	for from, to := range map[net.Conn]net.Conn{client: server, server: client} {
		directions.Go(func() {
			n.carry(from, func(data []byte) {
				if _, err := to.Write(data); err != nil {
					_ = from.Close() // passes the failure on
				}
			})

			_ = to.(*net.TCPConn).CloseWrite() // fails only if the connection has ended
		})
	}

	directions.Wait()
}

// carry delivers the result of each read after the delay, in order, until a read fails.
func (n *Network) carry(from io.Reader, deliver func([]byte)) {
	type flight struct {
		data []byte
		due  time.Time
	}

	flights := make(chan flight, maxReads)

	go func() {
		defer close(flights)

		buffer := make([]byte, readBytes)
		for size, err := from.Read(buffer); err == nil; size, err = from.Read(buffer) {
			flights <- flight{bytes.Clone(buffer[:size]), time.Now().Add(time.Duration(n.oneWay.Load()))}
		}
	}()

	for f := range flights {
		<-time.After(time.Until(f.due))
		deliver(f.data)
	}
}
