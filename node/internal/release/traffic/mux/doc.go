// Package mux carries many streams of messages on one connection between two nodes.
//
// The dialer opens a stream and the acceptor finishes it. The connection is always read, so a stream whose receiver is
// slow delays no other. Flow control bounds the unread messages: each stream has a small window of its own, and large
// transfers borrow from an allowance that the streams of a connection share.
//
// HTTP/2 would do the same with fixed windows. Those must be either too small for one upload over a distant link, or too
// large for a thousand stalled ones.
//
// The frames are specified in docs/internals/wire.md.
package mux
