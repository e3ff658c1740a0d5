// Package metrics exports the Prometheus metrics of a node.
package metrics
