// Package leader carries out the decisions of the pure packages succession, rollout, placement and voters. It admits members, suspends,
// fences and removes them, assigns shards and changes the voters.
//
// It may use packages request, local and liveness. It is the only subsystem that changes Raft's configuration, or hands over the
// leadership. The other subsystems reach it only by requests.
package leader
