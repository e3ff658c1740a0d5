package consensus

import (
	"time"

	"github.com/hashicorp/raft"
)

// tidyEvery is the interval between cleanups of removed servers. It leaves such a server time to receive the entry
// that removes it.
const tidyEvery = time.Minute

// tidy periodically forgets removed servers and closes the connections to them, until the link stops. Raft keeps
// up to [maxPool] connections, with a 256 KiB buffer each, to every peer that it ever had, which adds up over many
// rollouts.
func (r *Raft) tidy(l *link, h *commitNotifier) {
	tick := time.NewTicker(tidyEvery)
	defer tick.Stop()

	var before map[raft.ServerAddress]bool // peers that were already outside the configuration at the previous tick

	for {
		select {
		case <-tick.C:
		case <-l.stopped:
			return
		}

		gone := l.dialed()

		servers, _ := r.fsm.configuration()
		h.forget(servers)

		for _, s := range servers {
			delete(gone, s.Address)
		}

		for to := range gone {
			if before[to] {
				forget(l, h.trans, to)
			}
		}

		before = gone
	}
}

// forget closes all connections to a peer. Raft drops a pooled connection only when an RPC on it fails, so forget
// sends a dummy RPC for each.
func forget(l *link, trans *raft.NetworkTransport, to raft.ServerAddress) {
	for range maxPool {
		if !l.hangUp(to) {
			return
		}

		var resp raft.RequestPreVoteResponse

		_ = trans.RequestPreVote(raft.ServerID(to), to, &raft.RequestPreVoteRequest{}, &resp) // expected to fail
	}
}
