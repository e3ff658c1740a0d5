// Package recall fetches the last acknowledged state of a process from its mirror, after its handler
// has become stuck.
package recall
