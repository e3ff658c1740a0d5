// Package h2link passes requests to and from nodes of Segue 0.5.0. Their link is HTTP/2, on which a reverse proxy sends
// each request. Clients and handlers can notice that, so later nodes use package link among themselves.
//
// The requests are specified in docs/internals/wire.md.
package h2link
