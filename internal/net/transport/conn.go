package transport

import (
	"crypto/tls"
	"net"
	"sync"

	"github.com/segue-cluster/segue"
)

// A Conn is an established connection: the handshake is complete and both sides have introduced themselves. It
// implements net.Conn. Close returns within 5 seconds even if the peer is not reading.
type Conn struct {
	stream // a *tls.Conn

	raw     net.Conn // the connection underneath TLS
	state   func() tls.ConnectionState
	proto   string
	peer    Intro
	version uint32
	failed  func(error) // receives the errors of Read and Write; nil for an inbound connection

	once        sync.Once
	release     func(*Conn) // unregisters the connection from its Transport; nil until registered
	established bool        // guarded by Transport.mu
}

// stream keeps the embedded connection unexported, so that callers cannot bypass [Conn.Close].
type stream interface{ net.Conn }

func newConn(t *tls.Conn, proto string, own, peer Intro) *Conn {
	return &Conn{stream: t, raw: t.NetConn(), state: t.ConnectionState, proto: proto, peer: peer, version: min(own.ProtoMax, peer.ProtoMax)}
}

// Peer returns the peer's introduction. Its node ID has been checked against the certificate.
func (c *Conn) Peer() Intro { return c.peer }

// Protocol returns the protocol that the connection was made for.
func (c *Conn) Protocol() string { return c.proto }

// Version returns the highest protocol version that both sides speak.
func (c *Conn) Version() uint32 { return c.version }

// Read implements [net.Conn].
func (c *Conn) Read(b []byte) (int, error) {
	n, err := c.stream.Read(b)
	if err != nil && c.failed != nil {
		c.failed(err)
	}

	return n, err
}

// Write implements [net.Conn].
func (c *Conn) Write(b []byte) (int, error) {
	n, err := c.stream.Write(b)
	if err != nil && c.failed != nil {
		c.failed(err)
	}

	return n, err
}

// Close closes the connection and unblocks its other methods. It may be called repeatedly and concurrently.
func (c *Conn) Close() error {
	err := c.stream.Close()
	c.released()

	return err
}

// CloseWrite tells the peer that nothing more follows. The peer may still send.
func (c *Conn) CloseWrite() error {
	return c.stream.(*tls.Conn).CloseWrite()
}

// Relay returns the node through which the connection goes, if it does.
func (c *Conn) Relay() (node segue.NodeID, ok bool) {
	t, ok := c.raw.(tunnel)
	if !ok {
		return segue.NodeID{}, false
	}

	return t.peer.Node, true
}

// abort closes the connection without a TLS close notification.
func (c *Conn) abort() {
	_ = c.raw.Close()

	c.released()
}

func (c *Conn) released() {
	c.once.Do(func() {
		if c.release != nil {
			c.release(c)
		}
	})
}
