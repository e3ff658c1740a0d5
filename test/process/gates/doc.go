// Package gates tests rollout gates with real processes: against Prometheus, in clusters that include nodes of the
// previous release of Segue, and for leaks of secrets. Run it with "make gates".
package gates
