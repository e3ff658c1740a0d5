// Package sim injects faults into whole clusters of real nodes, which run in the simulated time of
// testing/synctest on an in-memory network. A random seed determines the faults and their timing, and the results
// that clients see are checked throughout. The package contains only tests.
//
// "make scenarios" runs a few short simulations. "make simulate" sets the build tag simulation and runs longer ones. It
// also disables Segue's safeguards one at a time, to verify that the simulations then fail.
//
// TestOrchestrator redeploys clusters by readiness and SIGTERM alone and requires that no
// acknowledged state is lost: make orchestrate.
package sim
