package httpapi

import (
	"sync"
	"time"

	"github.com/segue-cluster/segue"
)

// silentAfter is how long a node may leave all of a gateway's calls unanswered before its share is limited.
const silentAfter = 250 * time.Millisecond

// A fairShare keeps calls to slow processes from using up a listener's slots for concurrent requests. A process
// may have only as many requests in flight as there are free slots left. One slow process thus gets half of all
// slots, and two get a third each. The remaining slots serve all other processes.
//
// Likewise, calls may wait for only as many processes of a silent node as there are free slots. Counting processes
// instead of requests keeps a few slow ones from shutting out their node.
type fairShare struct {
	free  func() int                       // the slots of the listener that were free before the present request
	owner func(segue.Address) segue.NodeID // see [Options].RemoteOwner

	mu       sync.Mutex // guards the fields below
	inFlight map[segue.Address]processShare
	owners   map[segue.NodeID]ownerShare
}

type processShare struct {
	requests int
	owner    segue.NodeID // the process's owner at the time of the first request
}

type ownerShare struct {
	processes int
	heard     time.Time // the time of the last reply, or else of the first request
}

// enter counts a request to a process, or refuses it. Call leave when it has ended.
func (f *fairShare) enter(to segue.Address) error {
	var owner segue.NodeID
	if f.owner != nil {
		owner = f.owner(to)
	}

	f.mu.Lock()
	defer f.mu.Unlock()

	p, o := f.inFlight[to], f.owners[owner]
	free := f.free()

	switch {
	case p.requests > free:
		return problem(segue.ErrMailboxFull.Code(), "%s: %d requests are in flight through this gateway, which is the share of one process",
			to, p.requests)
	case o.processes > free && !owner.IsZero() && time.Since(o.heard) >= silentAfter:
		return problem(segue.ErrRetry.Code(),
			"%s: its owner is not responding, and calls to %d of its processes are waiting in this gateway",
			to, o.processes)
	case p.requests == 0:
		if o.processes == 0 {
			o.heard = time.Now()
		}

		o.processes++
		f.owners[owner], p.owner = o, owner
	}

	p.requests++
	f.inFlight[to] = p

	return nil
}

func (f *fairShare) leave(to segue.Address, replied bool) {
	f.mu.Lock()
	defer f.mu.Unlock()

	p := f.inFlight[to]
	p.requests--
	f.inFlight[to] = p

	o := f.owners[p.owner]
	if replied {
		o.heard = time.Now()
	}

	if p.requests == 0 {
		delete(f.inFlight, to)

		o.processes--
	}

	f.owners[p.owner] = o
	if o.processes == 0 {
		delete(f.owners, p.owner)
	}
}
