// Package transport is the one TLS port of a node: raft, calls and handoffs
// share it, told apart by the protocol that a connection asks for (ALPN).
//
// # Connections
//
// [New] binds the port and [Transport.Run] serves it. A protocol has a handler ([Transport.Handle]) that runs once
// per connection, or a listener ([Transport.Listen]) for code that wants a net.Listener. [Transport.Dial] connects
// to a node by its ID, and [Transport.DialAddr] to any node at an address.
//
// After the TLS handshake has authenticated the peer, the two sides introduce themselves:
//
//	dialer:  INTRO{Intro}
//	acceptor: INTRO{Intro}, or REFUSE{code, detail} and then close
//
// Each side checks that the node ID matches the certificate, that the cluster IDs are equal (zero is "not known
// yet"), that the ranges of protocol versions overlap, and that [Config].Check passes. If a check fails at the
// dialer, it closes the connection. All later bytes belong to the protocol. An [Intro] may carry extensions that
// this release does not interpret.
//
// # Relays
//
// A node that does not accept a connection within half a second is also dialed through other nodes
// ([Config].Relays), and the fastest route wins. Every Transport serves the protocol [Relay] for that:
//
//	dialer:  REQUEST{node}
//	relay:   ANSWER{} once it is connected to the node, or REFUSE{code, detail}
//
// The connection is then a tunnel to the node, with its own TLS handshake, so the relay cannot read the traffic.
// For every protocol, a partition between two nodes thus only adds latency. See "Toward a generic fault tolerance
// technique for partial network partitioning", OSDI 2020.
//
// A bad link may still accept connections. After a slow handshake, or repeated resets of new connections, the
// relays therefore get the half second of head start for a minute.
//
// # Unauthenticated peers
//
// A peer counts as unauthenticated until it has introduced itself, which it must do within
// [Config].HandshakeTimeout. The number of such connections is limited, and a new one evicts the oldest, so that
// silent clients cannot lock nodes out. Each address may fail 10 times a second, with a burst of 50. Both limits
// are 20 times higher if a node has connected from the address in the last ten minutes. Every refusal is counted
// by its reason; see [Trace].
//
// # Goroutines
//
// Run accepts connections. It starts one goroutine that waits for the end of ctx, and one per connection for the
// handshake and the handler. Dial starts goroutines to try relays. Both wait for their goroutines before they
// return.
//
// # Guarantees
//
//   - A handler or listener gets only connections of nodes that hold the cluster's cookie and that both sides
//     accept.
//   - Reading the introduction consumes no later bytes, so a protocol receives all of its data.
//   - A refusal reaches the other side as an error with the same code.
//   - After Run has returned, none of its connections or goroutines is left.
//   - Whatever an unauthenticated peer does, its connection occupies only one slot, for the time of a handshake.
//
// # Not guaranteed
//
//   - Detecting a peer that is reachable but silent is up to the protocol. An unreachable peer is noticed within
//     about 2 s with data in flight (on Linux) and 8 s without.
//   - A flood from enough addresses can still lock nodes out: this package is not a firewall.
package transport
