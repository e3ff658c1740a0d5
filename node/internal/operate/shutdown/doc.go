// Package shutdown drains a stopping node. It abandons stuck handlers, falls back to a checkpoint if
// state cannot be handed off, and reports losses.
package shutdown
