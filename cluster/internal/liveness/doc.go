// Package liveness knows which nodes may serve. It renews this node's lease and reports its profile. On the leader it grants leases, and
// keeps the evidence about the members: their profiles, reports, absences and confirmed deaths. It holds the node's judge of fitness.
//
// It may use packages request and local, and it is the only subsystem that starts an election. It fences and suspends no member: package
// leader acts on its evidence.
package liveness
