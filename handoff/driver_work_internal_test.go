package handoff

import "sync"

// workGroup is a [sync.WaitGroup] that accepts work during a wait: clients still call a node
// while it is being killed.
type workGroup struct {
	mu      sync.Mutex // guards the field below
	current *sync.WaitGroup
}

func (g *workGroup) start(f func()) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.current == nil {
		g.current = new(sync.WaitGroup)
	}

	g.current.Go(f)
}

// wait returns when the work started so far has ended, and any work started meanwhile.
func (g *workGroup) wait() {
	for {
		g.mu.Lock()
		started := g.current
		g.current = nil
		g.mu.Unlock()

		if started == nil {
			return
		}

		started.Wait()
	}
}
