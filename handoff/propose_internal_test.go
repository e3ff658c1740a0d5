package handoff

import (
	"context"
	"runtime"
	"sync"
	"testing"

	"github.com/segue-cluster/segue"
)

// counting is an arbiter that accepts and counts every commit.
type counting struct {
	Arbiter

	mu   sync.Mutex // guards the field below
	seen map[segue.ShardID]int
}

func (c *counting) Commit(_ context.Context, _ segue.SessionID, shards []ShardTally, _ []byte, _ map[Rule]uint64) ([]bool, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	done := make([]bool, len(shards))
	for i, t := range shards {
		c.seen[t.Shard]++
		done[i] = true
	}

	return done, nil
}

// A shard that becomes ready while earlier commits are being decided is proposed once.
func TestCommitsAreProposedOnce(t *testing.T) {
	const rounds, workers = 200_000, 4

	c := &counting{seen: map[segue.ShardID]int{}}
	d := &Driver{cfg: Config{Arbiter: c}, running: t.Context()}
	x := &session{d: d, id: 1}

	var ready sync.WaitGroup
	for first := range segue.ShardID(workers) {
		ready.Go(func() {
			for i := first; i < rounds; i += workers {
				x.commit(ShardTally{Shard: i})
				runtime.Gosched() // lets the earlier commits be decided
			}
		})
	}

	ready.Wait()
	d.group.Wait()

	for i := range segue.ShardID(rounds) {
		if n := c.seen[i]; n != 1 {
			t.Fatalf("shard %d was proposed %d times, want once", i, n)
		}
	}
}
