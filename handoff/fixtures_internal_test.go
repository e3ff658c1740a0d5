package handoff

import (
	"github.com/segue-cluster/segue"
)

func nodeName(x int) string { return [2]string{"A", "B"}[x] }

// The world of the exploration: two nodes with the real replica and the real
// ownership table, a raft log that each applies at its own pace, proposals that
// raft may take at any later time, one FIFO stream per session, clients whose
// requests, retries and late duplicates arrive anywhere at any time, a host
// that ends its work at any time, and a budget of faults.

const (
	nodeA = 0
	nodeB = 1
)

func nodeID(x int) segue.NodeID { return segue.NodeID{byte(x + 1)} }

func peer(x int) Peer { return Peer{Node: nodeID(x), Inc: segue.Incarnation(x + 2)} }

var (
	pairSource = Peer{Node: segue.NodeID{1}, Inc: 1}
	pairTarget = Peer{Node: segue.NodeID{2}, Inc: 2}
	donor      = segue.Address{Kind: "donor", Key: "1"}
)
