// Package gates tests rollout gates with real processes: against Prometheus, in clusters that include nodes of a
// released version of Segue, and for leaks of secrets. Run it with "make gates".
package gates
