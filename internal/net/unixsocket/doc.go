// Package unixsocket binds unix sockets whose files may already exist.
//
// It does not remove a socket that has a listener, or a file that is not a socket. Two concurrent binds of the
// same path may both succeed; callers that must prevent this need a lock.
package unixsocket
