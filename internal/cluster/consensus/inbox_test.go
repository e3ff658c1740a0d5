package consensus_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/consensus"
)

// A scriptedLeader sends parts of a log in which entry i holds the number i-1.
type scriptedLeader struct{ term uint64 }

func (scriptedLeader) header() raft.RPCHeader {
	id := []byte(segue.NodeID{1}.String())

	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: id, Addr: id}
}

// entries returns the request that appends and commits the entries after prev, up to last.
func (l scriptedLeader) entries(prev, last uint64) raft.RPC {
	req := &raft.AppendEntriesRequest{RPCHeader: l.header(), Term: l.term, PrevLogEntry: prev, LeaderCommitIndex: last}
	if prev > 0 {
		req.PrevLogTerm = l.term
	}

	for i := prev + 1; i <= last; i++ {
		req.Entries = append(req.Entries, &raft.Log{Index: i, Term: l.term, Data: fmt.Append(nil, i-1)})
	}

	return raft.RPC{Command: req}
}

func (l scriptedLeader) snapshot(t *testing.T, last uint64) raft.RPC {
	t.Helper()

	var records []record
	for i := range last {
		records = append(records, record{Index: i + 1, Data: fmt.Sprint(i)})
	}

	image, err := json.Marshal(records)
	must(t, err)

	id := l.header().ID
	servers := raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(id), Address: raft.ServerAddress(id)}}}

	return raft.RPC{Reader: bytes.NewReader(image), Command: &raft.InstallSnapshotRequest{
		RPCHeader: l.header(), SnapshotVersion: raft.SnapshotVersionMax, Term: l.term, Size: int64(len(image)),
		LastLogIndex: last, LastLogTerm: l.term, Configuration: raft.EncodeConfiguration(servers), ConfigurationIndex: 1,
	}}
}

// followerOf returns a node with a snapshot up to entry 10 and a log up to entry 14.
func followerOf(t *testing.T, l scriptedLeader) *peer {
	t.Helper()

	p := newPeer(t, newNetwork(), consensus.MemoryStore()).run(t)
	must(t, consensus.Receive(t.Context(), p.Raft, l.snapshot(t, 10)))
	must(t, consensus.Receive(t.Context(), p.Raft, l.entries(10, 14)))

	return p
}

func TestFollowerAcceptsWhatItAlreadyHas(t *testing.T) {
	l := scriptedLeader{term: 3}

	for name, repeated := range map[string]raft.RPC{
		"entries after the snapshot":  l.entries(10, 14),
		"entries across the snapshot": l.entries(7, 15),
		"entries in the snapshot":     l.entries(2, 6),
		"entries from the beginning":  l.entries(0, 12),
		"the same snapshot":           l.snapshot(t, 10),
		"an older snapshot":           l.snapshot(t, 5),
		"a snapshot within the log":   l.snapshot(t, 12),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := followerOf(t, l)
				defer stopAll(t, p)

				must(t, consensus.Receive(t.Context(), p.Raft, repeated))
				must(t, consensus.Receive(t.Context(), p.Raft, l.entries(14, 16)))
				wantRecords(t, 16, 16, p)

				if p.machine.restored != 1 {
					t.Errorf("the node restored %d snapshots, want 1", p.machine.restored)
				}
			})
		})
	}
}

func TestFollowerRejectsEntriesThatDoNotFollow(t *testing.T) {
	l := scriptedLeader{term: 3}

	for name, rpc := range map[string]raft.RPC{
		"a gap":                               l.entries(20, 22),
		"an earlier leader":                   scriptedLeader{term: 2}.entries(2, 6),
		"another history within the snapshot": scriptedLeader{term: 9}.entries(2, 6),
		"another history after the snapshot":  scriptedLeader{term: 9}.entries(10, 15),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := followerOf(t, l)
				defer stopAll(t, p)

				wantErr(t, "Receive", consensus.Receive(t.Context(), p.Raft, rpc), segue.ErrRetry)
				wantRecords(t, 14, 14, p)
			})
		})
	}
}

// divergedFollower returns a follower of term 3 whose entries after 14, up to last, are not committed.
func divergedFollower(t *testing.T, s *consensus.Store, last uint64) *peer {
	t.Helper()

	former := scriptedLeader{term: 3}
	tail := former.entries(10, last)
	tail.Command.(*raft.AppendEntriesRequest).LeaderCommitIndex = 14

	p := newPeer(t, newNetwork(), s).run(t)
	must(t, consensus.Receive(t.Context(), p.Raft, former.snapshot(t, 10)))
	must(t, consensus.Receive(t.Context(), p.Raft, tail))

	return p
}

func TestSnapshotReplacesADivergentTail(t *testing.T) {
	for name, newStore := range map[string]func(t *testing.T) *consensus.Store{
		"memory": func(*testing.T) *consensus.Store { return consensus.MemoryStore() },
		"disk":   func(t *testing.T) *consensus.Store { t.Helper(); return open(t, t.TempDir()) },
	} {
		for _, last := range []uint64{19, 20, 21, 30} {
			t.Run(fmt.Sprint(name, " up to ", last), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					p := divergedFollower(t, newStore(t), last)
					defer stopAll(t, p)

					next := scriptedLeader{term: 4}
					must(t, consensus.Receive(t.Context(), p.Raft, next.snapshot(t, 20)))

					if got := p.Progress().LastIndex; got != 20 {
						t.Errorf("last index after the snapshot = %d, want 20", got)
					}

					must(t, consensus.Receive(t.Context(), p.Raft, next.entries(20, 22)))
					wantRecords(t, 22, 22, p)
				})
			})
		}
	}
}
