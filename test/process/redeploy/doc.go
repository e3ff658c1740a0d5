// Package redeploy tests the donation example in real OS processes. The tests kill nodes, and replace them either
// with rollouts or as an orchestrator does: start a new node, wait until it is ready, and send SIGTERM to an old
// one. It contains only tests, behind the build tag e2e. Some need PostgreSQL's server programs.
//
// Many also run the programs of the previous release, the last entry of .ci/released, so they need the Git history.
package redeploy
