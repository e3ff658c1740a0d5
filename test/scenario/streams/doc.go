// Package streams tests event streams and presence (a process's list of connected clients) in simulated clusters.
package streams
