// Package access tests API tokens with limited rights (read-only, or for some kinds), audit events and the
// notification webhook on simulated clusters.
package access
