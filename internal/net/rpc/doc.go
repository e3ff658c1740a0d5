// Package rpc runs many concurrent requests over one framed connection.
//
// A [Conn] is one end of a connection, and both ends are alike: each may send
// requests and answer those of the other. A [Pool] keeps one connection per
// peer and dials on demand.
//
// # On the wire
//
// The payload of each frame begins with the id of the request, 8 bytes,
// big-endian; the body follows. Frames of type CALL and REQUEST are requests.
// Each end numbers its requests from 1; id 0 asks for no reply. REPLY, REDIRECT
// and ANSWER carry the id of the request they answer. REFUSE answers a request
// that could not be answered otherwise, with a code and a reason. Any other
// type ends the connection.
//
// # Guarantees
//
//   - Every request ends: with its reply, with its context, or with the connection. An error matches
//     [segue.ErrOutcomeUnknown] if the request may have been sent, and [segue.ErrRetry] if it certainly was not.
//   - A request gets at most one reply, and a reply never reaches another request.
//   - Queued frames are sent in order, in one write. The queue is bounded: callers block when it is full, and a
//     peer that does not read its replies is disconnected.
//   - A peer that sends faster than it is answered gets backpressure: its further frames are not read.
//   - An unreachable peer costs one dial per backoff period, and does not affect calls to other peers.
//
// # Not promised
//
//   - Delivery: a request is never resent. Retries, and the request IDs that make them safe, are up to the caller.
//   - The order of replies: they arrive in the order in which they were produced, not in that of the requests.
//   - If both ends send requests, and their handlers wait for replies on the same connection, they can block each
//     other until a deadline. A Pool sends requests only over the connections that it dialed.
//   - Detecting a dead peer is left to the transport: TCP keepalive, or a write deadline.
package rpc
