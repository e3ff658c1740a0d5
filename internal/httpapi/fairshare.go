package httpapi

import (
	"sync"

	"github.com/segue-cluster/segue"
)

// A fairShare keeps calls to slow processes from using up a listener's slots for concurrent requests. A process
// may have only as many requests in flight as there are free slots left. One slow process thus gets half of all
// slots, and two get a third each. The remaining slots serve all other processes.
type fairShare struct {
	free func() int // the slots of the listener that were free before the present request

	mu       sync.Mutex // guards inFlight
	inFlight map[segue.Address]int
}

// enter counts a request to a process, or refuses it. Call leave when it has ended.
func (f *fairShare) enter(to segue.Address) error {
	f.mu.Lock()
	defer f.mu.Unlock()

	if n := f.inFlight[to]; n > f.free() {
		return problem(segue.ErrMailboxFull.Code(), "%s: %d requests are in flight through this gateway, which is the share of one process", to, n)
	}

	f.inFlight[to]++

	return nil
}

func (f *fairShare) leave(to segue.Address) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.inFlight[to]--
	if f.inFlight[to] == 0 {
		delete(f.inFlight, to)
	}
}
