// Package gates measures both releases of the active rollout and evaluates its gates.
//
// One node samples the members and sends the HTTP checks every second. The others copy its verdict and its totals,
// so that each can plot the rollout and take over. The evaluating node is the host that has run longest, among those
// with the credentials for all gates. It need not lead, and proposes the rollout's next phase itself.
package gates
