// Package service tests the API for writing services, with whole clusters. Files with these prefixes share a subject:
//
//   - access: API tokens with limited rights (read-only, or for some kinds), audit events and the notification webhook.
//   - parts: no part of a process (state, timers, outbox, dead letters, cached replies) is lost or changed. One table
//     combines every part with every place where a process can be, and every operation that converts, checks or copies it.
//   - streams: event streams and presence (a process's list of connected clients).
package service
