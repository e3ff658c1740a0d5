package protocol

import "github.com/segue-cluster/segue"

// Queued returns the number of requests and due timers that wait for a process.
func (r *Replica) Queued(addr segue.Address) int {
	if p := r.procs[addr]; p != nil {
		return len(p.queue)
	}

	return 0
}
