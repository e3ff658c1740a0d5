// Package gates measures both releases of the active rollout and evaluates its gates.
//
// One node samples the members and sends the HTTP checks every second. The others copy its verdict and its totals,
// so that each can plot the rollout and a new leader continues with the same data. The evaluating node is normally
// the leader. If the leader lacks the credentials for a gate, or runs an older Segue that cannot evaluate all
// gates, the oldest capable member evaluates instead, and also proposes the rollout's next phase.
package gates
