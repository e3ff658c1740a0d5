package preflight

import (
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/segue-cluster/segue"
)

const (
	// Each replay decodes its own copy of the state in both releases, and a write also encodes it. Beyond this
	// size, a process gets proportionally fewer replays, so that their total cost stops growing.
	fullReplayBytes = 8 << 10
	// At each owner, this many processes of each kind get all their replays although they exceed fullReplayBytes.
	fullLargeProcesses = 16

	skippedForSize = "large states get a sample of the trials"
)

// A replayBudget limits an owner's replays on the present states of large processes. The zero value is ready to use.
type replayBudget struct {
	mu      sync.Mutex // guards the fields below
	visited map[segue.ShardID]bool
	large   map[string]int // processes so far, by kind
}

// enter records that a rehearsal begins a shard. Requests do not identify their rehearsal, so the second visit to
// a shard renews the budget.
func (b *replayBudget) enter(shard segue.ShardID) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.visited == nil || b.visited[shard] {
		b.visited, b.large = map[segue.ShardID]bool{}, nil
	}

	b.visited[shard] = true
}

// share returns the fraction of its replays that the next process gets, given the size of its record.
func (b *replayBudget) share(kind string, size int) float64 {
	if size <= fullReplayBytes {
		return 1
	}

	b.mu.Lock()
	defer b.mu.Unlock()

	if b.large == nil {
		b.large = map[string]int{}
	}

	b.large[kind]++
	if b.large[kind] <= fullLargeProcesses {
		return 1
	}

	return fullReplayBytes / float64(size)
}

// thin keeps a random share of one handler's replays on a process, and all that an operator asked for. If that
// leaves none, it returns one that is skipped, so that the report shows the gap.
func thin(list []*comparedReplay, share float64) []*comparedReplay {
	if len(list) == 0 || share >= 1 {
		return list
	}

	skipped := &comparedReplay{of: list[0].of, handler: list[0].handler, skipped: skippedForSize}

	list = slices.DeleteFunc(list, func(t *comparedReplay) bool { return !t.given && rand.Float64() >= share })
	if len(list) == 0 {
		return []*comparedReplay{skipped}
	}

	return list
}
