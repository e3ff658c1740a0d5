// Package streams tests event streams and presence in simulated clusters.
package streams
