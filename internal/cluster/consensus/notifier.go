package consensus

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// notifyDelay is how long a commit notification is delayed. This batches commits, and makes the notification
// unnecessary if a request with new entries delivers the commit index first.
const notifyDelay = 2 * time.Millisecond

// A commitNotifier promptly notifies this leader's followers of new commits. Raft sends the commit index only with
// the next entry, or periodically to all followers even if it is unchanged. A period short enough for handoffs
// would dominate the CPU use of an idle cluster.
//
// A notification is the message that Raft itself would send: an empty AppendEntries that follows the last entry
// that the follower has acknowledged.
type commitNotifier struct {
	trans  *raft.NetworkTransport
	commit func() uint64 // index up to which this node knows entries to be committed
	// wanted reports whether this node still replicates to a follower in a term.
	wanted       func(term uint64, to raft.ServerID) bool
	commitSignal *changeSignal // shared with [fsm]; signals that a notification may be due

	mu        sync.Mutex // guards the field below
	followers map[raft.ServerID]*follower
}

// follower is the notification state of one follower.
type follower struct {
	address     raft.ServerAddress
	notice      raft.AppendEntriesRequest // the next notification, without its commit index
	knownCommit uint64                    // highest commit index that the follower has received
	busy        bool                      // a notification is in flight
}

func newCommitNotifier(trans *raft.NetworkTransport, r *Raft) *commitNotifier {
	return &commitNotifier{
		trans: trans, wanted: r.wanted, commitSignal: &r.fsm.commitSignal, followers: map[raft.ServerID]*follower{},
		commit: func() uint64 { return r.Progress().Commit },
	}
}

// run notifies followers whose commit index is behind, until stopped is closed.
func (h *commitNotifier) run(stopped <-chan struct{}) {
	var sending sync.WaitGroup
	defer sending.Wait()

	delay := time.NewTimer(0)
	defer delay.Stop()

	for {
		changed := h.commitSignal.next() // subscribe before reading the state, so that no change is missed

		select {
		case <-delay.C:
		case <-stopped:
			return
		}

		commit := h.commit()

		h.mu.Lock()
		for id, f := range h.followers {
			notice := f.notice
			notice.LeaderCommitIndex = min(commit, notice.PrevLogEntry)

			switch {
			case f.busy || f.knownCommit >= notice.LeaderCommitIndex:
			case !h.wanted(notice.Term, id):
				delete(h.followers, id)
			default:
				f.busy = true

				to := f.address

				sending.Go(func() { h.sendNotice(id, to, f, &notice) })
			}
		}
		h.mu.Unlock()

		select {
		case <-changed:
			delay.Reset(notifyDelay)
		case <-stopped:
			return
		}
	}
}

// forget drops the followers that are no longer among servers.
func (h *commitNotifier) forget(servers []raft.Server) {
	h.mu.Lock()
	defer h.mu.Unlock()

	maps.DeleteFunc(h.followers, func(id raft.ServerID, _ *follower) bool {
		return !slices.ContainsFunc(servers, func(s raft.Server) bool { return s.ID == id })
	})
}

// sendNotice sends one notification. If that fails, Raft's periodic message delivers the commit index later.
func (h *commitNotifier) sendNotice(id raft.ServerID, to raft.ServerAddress, f *follower, notice *raft.AppendEntriesRequest) {
	var resp raft.AppendEntriesResponse

	err := h.trans.AppendEntries(id, to, notice, &resp)

	h.mu.Lock()
	defer h.mu.Unlock()

	f.busy = false

	if err == nil && resp.Success {
		f.knownCommit = max(f.knownCommit, notice.LeaderCommitIndex)
		h.commitSignal.broadcast() // the commit index may have advanced meanwhile
	}
}

// appended records that a follower has accepted an AppendEntries request.
func (h *commitNotifier) appended(id raft.ServerID, to raft.ServerAddress, args *raft.AppendEntriesRequest) {
	h.mu.Lock()
	defer h.mu.Unlock()

	f := h.followers[id]
	if f == nil || f.notice.Term != args.Term {
		f = &follower{}
		h.followers[id] = f
	}

	f.address, f.notice = to, *args
	f.notice.Entries, f.notice.LeaderCommitIndex = nil, 0

	if n := len(args.Entries); n > 0 {
		f.notice.PrevLogEntry, f.notice.PrevLogTerm = args.Entries[n-1].Index, args.Entries[n-1].Term
	}

	f.knownCommit = max(f.knownCommit, min(args.LeaderCommitIndex, f.notice.PrevLogEntry))
	if f.knownCommit < f.notice.PrevLogEntry {
		h.commitSignal.broadcast()
	}
}
