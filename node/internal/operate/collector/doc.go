// Package collector reads the gauges of a node and its cluster at each Prometheus scrape. The counters and
// histograms, which components update themselves, are in package metrics.
package collector
