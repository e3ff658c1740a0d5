package memlimit

import (
	"sync"
	"time"

	"github.com/segue-cluster/segue"
)

const firstGrowthWait = time.Second

// growth keeps messages from lengthening long outboxes at the level [Critical]. Refusing them all would deadlock
// processes that send to each other. Instead, each outbox has an allowance, which is raised after waits that double.
// A cycle of processes therefore makes progress, and an outbox grows only with the logarithm of time.
type growth struct {
	mu         sync.Mutex
	allowances map[segue.Address]allowance
}

type allowance struct {
	outbox int
	raised time.Time
	wait   time.Duration
}

func (g *growth) admit(t Turn, level Level) bool {
	if level < Critical || t.Cause != Delivery || !t.Message || t.Outbox < longOutbox {
		return true
	}

	g.mu.Lock()
	defer g.mu.Unlock()

	a := g.allowances[t.Process]
	if t.Outbox <= a.outbox {
		return true
	}

	if time.Since(a.raised) < a.wait {
		return false
	}

	if g.allowances == nil {
		g.allowances = map[segue.Address]allowance{}
	}

	g.allowances[t.Process] = allowance{outbox: t.Outbox, raised: time.Now(), wait: max(2*a.wait, firstGrowthWait)}

	return true
}

// observe forgets the allowances once the pressure has eased.
func (g *growth) observe(level Level) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if level < Critical {
		g.allowances = nil
	}
}
