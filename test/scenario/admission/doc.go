// Package admission tests that no shard opens on an incomplete copy, with whole clusters in simulated time.
package admission
