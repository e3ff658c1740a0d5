// Package control translates between the planes: it turns the handoff driver's requests into Raft
// commands.
package control
