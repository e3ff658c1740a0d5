package transport

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"time"

	"github.com/segue-cluster/segue"
)

// The protocols of a node, besides [Relay]. The names are negotiated by ALPN and are part of the wire format. A
// protocol gets a new name only for a change that peers cannot negotiate through the version range in [Intro].
const (
	Raft    = "segue-raft/1"
	RPC     = "segue-rpc/1"
	Handoff = "segue-handoff/1"
	HTTP    = "segue-http/1"
)

// Defaults of [Config].
const (
	DefaultHandshakeTimeout   = 3 * time.Second
	DefaultMaxUnauthenticated = 64
	DefaultMaxConns           = 1024
)

// DefaultBacklog is the number of incoming connections that a listener queues for Accept. It is not configurable.
const DefaultBacklog = 64

// An Identity holds this node's credentials and authenticates peers. Its methods are called concurrently, for each
// connection. The configurations that it returns are never modified.
type Identity interface {
	// Server returns the configuration for accepting any node of the cluster,
	// for one of the protocols.
	Server(protos ...string) *tls.Config
	// Client returns the configuration for reaching peer, or any node of the
	// cluster if peer is zero.
	Client(peer segue.NodeID, proto string) *tls.Config
	// Peer returns the authenticated node ID of a connection's peer.
	Peer(s tls.ConnectionState) (segue.NodeID, error)
}

// Config configures a [Transport].
type Config struct {
	// Bind is the TCP address of the port, "host:port". Port 0 takes a free
	// one, an empty host all addresses of the machine. Required.
	Bind string

	// Identity of this node. Required.
	Identity Identity

	// Protocols lists the protocols that this node serves, besides [Relay]. Each needs a handler or a listener
	// before Run. Required.
	Protocols []string

	// Intro returns this node's introduction, whose Node must match the Identity. It is called concurrently, for
	// each connection. Required.
	Intro func() Intro

	// Check can refuse a peer based on its introduction, on both sides of a connection. A dialing peer receives
	// the error's segue.Code and text. Check is called concurrently and must not block. Nil accepts every peer.
	Check func(proto string, peer Intro) error

	// Resolve returns a node's address, "host:port", for Dial. It is called concurrently and must not block. Nil
	// resolves no node.
	Resolve func(node segue.NodeID) (addr string, ok bool)

	// Relays returns the nodes that may relay a connection if node is not directly reachable, best first, or none
	// if node is presumed dead. It is called concurrently and must not block. Nil means no relays.
	Relays func(node segue.NodeID) []segue.NodeID

	// HandshakeTimeout is the time for everything from the TCP connection to
	// the end of the introduction. Default 3 s.
	HandshakeTimeout time.Duration

	// MaxUnauthenticated limits the inbound connections that have not finished their introduction. Default 64.
	MaxUnauthenticated int

	// MaxConns limits the established inbound connections. Further peers are refused with segue.ErrRetry. Default
	// 1024.
	MaxConns int

	// Network opens the sockets. Nil is the operating system.
	Network Network

	// Logger receives messages for operators. Nil discards them.
	Logger *slog.Logger

	// Trace observes every connection.
	Trace Trace
}

// Validate reports every problem of c at once.
func (c Config) Validate() error {
	var errs []error

	if _, _, err := net.SplitHostPort(c.Bind); err != nil {
		errs = append(errs, fmt.Errorf("bind %q is not host:port", c.Bind))
	}

	if c.Identity == nil {
		errs = append(errs, errors.New("identity is required"))
	}

	if c.Intro == nil {
		errs = append(errs, errors.New("intro is required"))
	}

	if len(c.Protocols) == 0 {
		errs = append(errs, errors.New("protocols are required"))
	}

	for i, p := range c.Protocols {
		if p == Relay {
			errs = append(errs, fmt.Errorf("protocol %q is always served", p))
		}

		if p == "" || len(p) > 255 {
			errs = append(errs, fmt.Errorf("protocol %q has %d bytes, want 1 to 255", p, len(p)))
		}

		if slices.Contains(c.Protocols[:i], p) {
			errs = append(errs, fmt.Errorf("protocol %q is listed twice", p))
		}
	}

	if c.HandshakeTimeout < 0 {
		errs = append(errs, fmt.Errorf("handshake timeout %v is negative", c.HandshakeTimeout))
	}

	if c.MaxUnauthenticated < 0 {
		errs = append(errs, fmt.Errorf("max unauthenticated %d is negative", c.MaxUnauthenticated))
	}

	if c.MaxConns < 0 {
		errs = append(errs, fmt.Errorf("max conns %d is negative", c.MaxConns))
	}

	return errors.Join(errs...)
}

func (c Config) withDefaults() Config {
	if c.HandshakeTimeout == 0 {
		c.HandshakeTimeout = DefaultHandshakeTimeout
	}

	if c.MaxUnauthenticated == 0 {
		c.MaxUnauthenticated = DefaultMaxUnauthenticated
	}

	if c.MaxConns == 0 {
		c.MaxConns = DefaultMaxConns
	}

	if c.Check == nil {
		c.Check = func(string, Intro) error { return nil }
	}

	if c.Resolve == nil {
		c.Resolve = func(segue.NodeID) (string, bool) { return "", false }
	}

	if c.Relays == nil {
		c.Relays = func(segue.NodeID) []segue.NodeID { return nil }
	}

	if c.Network == nil {
		c.Network = system{}
	}

	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}

	c.Protocols = append(slices.Clone(c.Protocols), Relay)
	c.Trace = c.Trace.withDefaults()

	return c
}
