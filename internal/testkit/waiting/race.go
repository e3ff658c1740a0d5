//go:build race

package waiting

// The race detector makes tests CPU-bound without extending their deadlines, so fewer run in parallel.
const sideBySide = 4
