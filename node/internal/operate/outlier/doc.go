// Package outlier decides from the measurements of nodes which processor, disk or link is far slower than the others.
// It is pure; package slowness measures.
package outlier
