// Package calls is the subsystem that carries requests to processes, on this node or another. It owns the routing and
// retries of calls, the gateway's backend, watches, streams and presence, the listing of keys, and the delivery of the
// messages that processes send.
//
// It may use the subsystems core and process. It changes a state only by a turn, and no ownership.
package calls
