// Package link runs a client's request on another node, as if the handler had the client's connection.
//
// It is no reverse proxy, which would frame the response anew. The receiving node records what the handler does with its
// [net/http.ResponseWriter], and the client's node repeats those calls on the real one. So net/http alone decides about
// lengths, content types, trailers and buffering, as it would without passing.
//
// Only the request's body is read ahead of the handler, which saves a round trip. The receiving node therefore imitates what an
// HTTP/1 server does with an unread body. The differential test of package traffic compares the result with net/http.
//
// The messages are specified in docs/internals/wire.md.
package link
