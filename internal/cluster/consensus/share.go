//go:build !simulation

package consensus

import "github.com/hashicorp/raft"

// share returns l unchanged. Nodes share log data only in simulations.
func share(l raft.Log) raft.Log { return l }
