//go:build simulation

package consensus

import (
	"sync"

	"github.com/hashicorp/raft"
)

// shared interns the data of large configuration entries until the process exits.
var shared sync.Map

const shareFrom = 8 << 10 // minimum size, in bytes, of an entry worth interning

// share makes all nodes of a simulation use one copy of each large configuration entry. Every such entry lists all
// servers, so a thousand joins would otherwise take 30 MB on each node.
func share(l raft.Log) raft.Log {
	if l.Type != raft.LogConfiguration || len(l.Data) < shareFrom {
		return l
	}

	known, _ := shared.LoadOrStore(string(l.Data), l.Data)
	if list, ok := known.([]byte); ok {
		l.Data = list
	}

	return l
}
