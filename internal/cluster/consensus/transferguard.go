package consensus

import (
	"sync"

	"github.com/hashicorp/raft"
)

// flushingAnswers is the number of answered requests after which Raft has taken a queued transfer. It chooses at random between
// that and new entries.
const flushingAnswers = 10

// A transferGuard keeps a transfer of leadership from waiting behind a failed one. That stays in Raft's queue until the replication to
// its target returns. Behind it, another would ignore its timeout, and Raft would refuse proposals for as long as the target is away.
type transferGuard struct {
	mu     sync.Mutex
	busy   map[raft.ServerID]int // requests that wait for an answer
	failed map[raft.ServerID]int // the answers that must still follow a failed transfer
}

// begin records a request that replicates to a follower.
func (g *transferGuard) begin(id raft.ServerID) { g.add(&g.busy, id, 1) }

func (g *transferGuard) end(id raft.ServerID) {
	g.add(&g.busy, id, -1)
	g.add(&g.failed, id, -1)
}

func (g *transferGuard) fail(id raft.ServerID) { g.add(&g.failed, id, flushingAnswers) }

func (g *transferGuard) admits(id raft.ServerID) bool {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.busy[id] == 0 {
		delete(g.failed, id)
	}

	return g.failed[id] == 0
}

// add changes a count, and deletes it at zero.
func (g *transferGuard) add(counts *map[raft.ServerID]int, id raft.ServerID, n int) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if *counts == nil {
		*counts = map[raft.ServerID]int{}
	}

	(*counts)[id] += n
	if (*counts)[id] <= 0 {
		delete(*counts, id)
	}
}
