// Package httpapi implements the handlers of a node's three HTTP listeners. Package admin
// has the API's types and its client.
//
//   - [Admin] serves the API of operators. It reads from the table of the node
//     that is asked, and has every change carried out through its backend.
//   - [Gateway] serves calls to processes from any language.
//   - [Ops] serves health and metrics.
//
// The package knows neither raft nor gossip nor processes: a node hands it an
// [AdminBackend], a [Caller] and a [Health]. [Listen] and [Serve] bind and run
// a listener, [admin.Client] is the other end of [Admin].
//
// # The admin API
//
// routes.go lists the operations. GET /v1/openapi.json describes them, on the gateway too.
//
// Names of fields are snake_case, times are RFC 3339 in UTC, and lists are never null. Every answer has the header
// Segue-Index, the Raft index up to which the answering node has applied the log. It also has Segue-Leader with
// the leader's name or, while the node sees no leader, Segue-Stale: true. Reads may then be outdated.
//
// The read-only token reaches only the operations that access.go lists. All others are
// audited, see audit.go.
//
// If a request for events accepts text/event-stream, it gets an open-ended stream of server-sent events. A client
// that reconnects sends the last index as since or in the header Last-Event-ID.
//
// # Calls
//
//	POST /v1/call/{kind}/{key}/{message}
//
// takes the message as JSON, no body being null, and answers with the reply as
// JSON, both in the form of the node's own release. The key is percent-encoded,
// a slash in it as %2F. Headers of a request:
//
//	Segue-Request-Id       1 to 128 printable ASCII characters: a retry takes effect once
//	Idempotency-Key        used if there is no Segue-Request-Id; up to 255 characters
//	Segue-Integers         "string" for 64-bit and big integers as strings
//	Segue-Timeout          a Go duration that limits the wait
//	Segue-Message-Version  the version of the message that the body has
//	Segue-Reply-Version    the version of the reply that the answer is to have
//
// Answers carry Segue-Owner (a node's name) and Segue-Token (the fencing token).
//
//	GET /v1/call/{kind}/{key}/{query}?message={JSON}&message_version=1&reply_version=1
//
// answers with an open-ended stream of server-sent events, one for each change of the query's reply. An event of
// type problem carries an [admin.Problem] instead.
//
// # Errors
//
// Every error of [Admin] and [Gateway], a wrong path and a wrong method
// included, is an [admin.Problem] (RFC 9457) with a stable code. Retry-After is set
// where a retry helps.
//
// # Guarantees
//
//   - Bodies, headers, query strings and the number of requests in flight are
//     limited, and a body that stops coming in does not hold a connection.
//   - With a token set, nothing is answered without it, and its removal ends its streams.
//   - Without one, a listener on loopback serves only the node's user and root. A page in a
//     browser can use the admin API neither from another origin nor by binding
//     its own name to the listener's address.
//   - GET and HEAD change nothing.
//   - The token as a password of HTTP Basic opens the pages for browsers and the events,
//     with GET and HEAD, and nothing else.
//   - Names of JSON fields, paths, header names and codes are stable: they are
//     never changed, only added to.
//
// # Not promised
//
//   - A token that crosses a network needs TLS: see [ServeConfig].
//   - The actor of a request is supplied by the client and is not verified.
package httpapi
