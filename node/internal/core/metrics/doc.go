// Package metrics holds the Prometheus registry of a node, and the counters and histograms that its components update.
package metrics
