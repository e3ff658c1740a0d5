// Package backup copies all processes of a running cluster into a stream, and restores such a stream
// into an empty cluster, or a part of it into a running one. The node that receives the admin request
// coordinates; it reaches processes through the router, so they may move meanwhile.
//
// Processes are copied one by one, yet the result is a consistent cut with respect to their messages: during a
// backup, a message is delivered only after its sender and its receiver have both been copied. A [Barrier] on each
// node delays the message, and asks the coordinator to copy those two processes at once.
package backup
