// Package features deploys generated pairs of releases in simulated time. A seed draws a service, one to four everyday
// edits of it, and a way to deploy the result. The checks know nothing of single edits; docs/internals/verification.md
// lists them.
//
// Repeat a seed with "make features SEED=7 SEEDS=1".
package features
