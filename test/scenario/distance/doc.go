// Package distance counts the round trips of the operations that visit every process, in simulated time.
package distance
