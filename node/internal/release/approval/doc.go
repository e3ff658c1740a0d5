// Package approval makes a node obey the standing of its release, which package rights derives from the table, and a failure of the
// gate "answers". It also writes the record of standings: for a new cluster, after rollouts, and for an operator's override.
package approval
