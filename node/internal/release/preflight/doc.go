// Package preflight assesses a release before it receives state: it compares schemas, measures
// processes and memory headroom, and rehearses conversions on copies.
package preflight
