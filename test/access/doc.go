// Package access tests limited tokens, audit events and the webhook on simulated clusters.
package access
