// Package health implements the probes of the ops listener, and finds calls, timers and other work of
// processes that has waited long enough to degrade the status.
package health
