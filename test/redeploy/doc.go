// Package redeploy tests the donation example as real processes that are replaced by
// readiness probes and SIGTERM or by rollouts, and killed. It contains only tests, behind the
// build tag e2e. Some need PostgreSQL's server programs.
//
// The TestReleased tests also run programs built from the released commits named in
// .ci/released, so they need the Git history.
package redeploy
