package local

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/timeline"
	"github.com/segue-cluster/segue/internal/net/transport"
	"github.com/segue-cluster/segue/internal/wire"
)

// extBranch is the handshake entry that holds a [branchReport]. It is part of the wire format.
const extBranch = "branch"

const (
	// A starting node stays out of elections for electionHold after a peer has reported committed entries that
	// this node lacks. The wait is limited because that peer may be unable to lead.
	electionHold = 10 * time.Second
	maxDiverged  = 256 // limits the number of remembered runs of other branches
)

// A branchReport says which history a node follows, and whether that history is in service. It is part of the wire format.
type branchReport struct {
	Timeline timeline.Timeline `msgpack:"t"`
	Joined   bool              `msgpack:"j"`
	Leased   bool              `msgpack:"l"`
	Addr     string            `msgpack:"a"` // its gossip address, "" until gossip runs
}

// branchOf returns the report in a peer's handshake, or false if the handshake had no room for one.
func branchOf(peer *transport.Intro) (s branchReport, stated bool) {
	if b, sent := peer.Ext[extBranch]; !sent || wire.UnmarshalOpen(b, &s, request.Limits()) != nil {
		return branchReport{}, false
	}

	return s, true
}

// A Branch separates this node's Raft history from the histories that start from copied data directories: clones that
// run next to their originals, and restored snapshots. It detects them in handshakes. A branch that is in service never
// yields to another. See docs/internals/branches.md.
type Branch struct {
	n *Node

	mu       sync.Mutex           // guards the fields below
	diverged map[uint64]time.Time // the runs of other branches, by start token, with their last handshakes
	rival    segue.NodeID         // the node of another branch that most recently reported a lease, or zero
	rivalAt  time.Time            // the time of the rival's last handshake
	agreed   time.Time            // the last handshake with a peer that had a lease in this branch
	ahead    uint64               // the highest index that a peer of this branch knew to be committed
	aheadAt  time.Time
}

func (b *Branch) report() branchReport {
	return branchReport{Timeline: b.n.Raft.Timeline(), Joined: b.n.Joined(), Leased: b.n.Leased(), Addr: b.n.AdvertisedAddr()}
}

// meet records the handshake of a peer of this generation, and reports whether it belongs to another branch.
func (b *Branch) meet(peer *transport.Intro, s *branchReport) bool {
	relation := timeline.Compare(b.n.Raft.Timeline(), s.Timeline)

	b.mu.Lock()
	defer b.mu.Unlock()

	if relation == timeline.Diverged {
		if len(b.diverged) >= maxDiverged {
			oldest := slices.MinFunc(slices.Collect(maps.Values(b.diverged)), time.Time.Compare)
			maps.DeleteFunc(b.diverged, func(_ uint64, met time.Time) bool { return met.Equal(oldest) })
		}

		b.diverged[peer.Start] = time.Now()

		if s.Leased {
			b.rival, b.rivalAt = peer.Node, time.Now()
		}

		return true
	}

	delete(b.diverged, peer.Start)

	if relation == timeline.Agree && s.Leased {
		b.agreed, b.rival = time.Now(), segue.NodeID{}
	}

	if end := s.Timeline.End(); end > b.ahead {
		b.ahead, b.aheadAt = end, time.Now()
	}

	return false
}

// Excludes reports whether a run is known to belong to another branch.
func (b *Branch) Excludes(start uint64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()

	_, met := b.diverged[start]

	return met
}

// Readmit withdraws the exclusion of a run that has given up its branch.
func (b *Branch) Readmit(start uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()

	delete(b.diverged, start)
}

// Reset forgets the other branches, after this node has given up its own.
func (b *Branch) Reset() {
	b.mu.Lock()
	defer b.mu.Unlock()

	clear(b.diverged)
	b.rival = segue.NodeID{}
}

// InService reports whether this node or a peer has held a lease in this branch within [Config].FenceAfter.
func (b *Branch) InService() bool {
	if gap, had := b.n.Unleased(); had && gap < b.n.cfg.FenceAfter {
		return true
	}

	b.mu.Lock()
	defer b.mu.Unlock()

	return !b.agreed.IsZero() && time.Since(b.agreed) < b.n.cfg.FenceAfter
}

// SupersededBy returns a node that serves in another branch while this one is out of service.
func (b *Branch) SupersededBy() (segue.NodeID, bool) {
	b.mu.Lock()
	rival := b.rival
	b.mu.Unlock()

	return rival, !rival.IsZero() && !b.InService()
}

// MustYield reports whether this node must abandon its branch before it joins. A rival that has stopped does not count,
// because it cannot record the loss.
func (b *Branch) MustYield() bool {
	rival, superseded := b.SupersededBy()
	if !superseded {
		return false
	}

	b.mu.Lock()
	recent := time.Since(b.rivalAt) < b.n.cfg.FenceAfter // gossip may not show it yet
	b.mu.Unlock()

	return recent || slices.ContainsFunc(b.n.Gossip.Members(), func(g gossip.Member) bool {
		return g.Node == rival && g.Status.Live() && b.Excludes(g.Start)
	})
}

// refusal returns why a connection with a peer of another branch is refused. Control requests are allowed while either
// branch may have to yield to the other.
func (b *Branch) refusal(proto string, peer *transport.Intro, s *branchReport) error {
	if proto == transport.RPC && (!s.Leased || !b.InService()) {
		return nil
	}

	return fmt.Errorf("the Raft logs of %s and %s have diverged, because data directories were copied or restored: %w",
		peer.Name, b.n.cfg.Name, segue.ErrRetry)
}

// Incumbent returns the run of a node that the table lists, if gossip shows it live. The table counts only while this
// node has a lease, so that a majority that restarts at other addresses is not shut out.
func (b *Branch) Incumbent(id segue.NodeID) (gossip.Member, bool) {
	if !b.n.Leased() {
		return gossip.Member{}, false
	}

	m, peers := b.n.Member(id), b.n.Gossip.Members()

	i := slices.IndexFunc(peers, func(g gossip.Member) bool { return g.Node == id && g.Start == m.Start && g.Status.Live() })
	if i < 0 || m.Fenced {
		return gossip.Member{}, false
	}

	return peers[i], true
}

// duplicate refuses a second run of a member that is live at another address. The peer may only ask to join, which
// the leader decides.
func (b *Branch) duplicate(proto string, peer *transport.Intro, s *branchReport) error {
	if s.Addr == "" || (proto != transport.Raft && !s.Leased) {
		return nil
	}

	if g, live := b.Incumbent(peer.Node); live && g.Start != peer.Start && g.GossipAddr.String() != s.Addr {
		return fmt.Errorf("%s has the ID of %s, which appears to be running at %s: %w", peer.Name, g.Name, g.GossipAddr, segue.ErrRetry)
	}

	return nil
}

// dialRaft connects Raft to a peer, unless this node lacks an entry that is known to be committed. Such a node could
// win an election only with the votes of restored directories, and would then overwrite the entry.
func (b *Branch) dialRaft(ctx context.Context, id segue.NodeID) (net.Conn, error) {
	conn, err := b.n.Transport.Dial(ctx, id, transport.Raft)
	if err != nil {
		b.n.exitIfFenced(err)

		return nil, err // the error already names the node and its address
	}

	var committed uint64

	peer := conn.Peer()
	if _, generation := b.n.Cluster(); peer.Generation == generation {
		s, _ := branchOf(&peer)
		committed = s.Timeline.End()
	}

	b.mu.Lock()
	if !b.n.Joined() && time.Since(b.aheadAt) < electionHold {
		committed = max(committed, b.ahead)
	}
	b.mu.Unlock()

	if last := b.n.Raft.Progress().LastIndex; last != 0 && last < committed { // the index is 0 until Raft has started
		_ = conn.Close()

		return nil, fmt.Errorf("this node's log ends at entry %d, but entry %d is committed: %w", last, committed, segue.ErrRetry)
	}

	return conn, nil
}
