package handoff

import (
	"context"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// Open implements [Arbiter].
func (n *testNode) Open(_ context.Context, s Session, shards []ShardEpoch) ([]bool, error) {
	cmd := ownership.Open{Session: s.ID, From: s.From.Node, FromInc: s.From.Inc, To: s.To.Node, ToInc: s.To.Inc, Bake: s.Bake, Pair: s.Pair}
	for _, e := range shards {
		cmd.Shards = append(cmd.Shards, ownership.ShardEpoch(e))
	}

	return n.entry(cmd)
}

// Commit implements [Arbiter].
func (n *testNode) Commit(_ context.Context, s segue.SessionID, shards []ShardTally, _ []byte, _ map[Rule]uint64) ([]bool, error) {
	cmd := ownership.Commit{Session: s}
	for _, t := range shards {
		cmd.Shards = append(cmd.Shards, ownership.Tally{
			Shard: t.Shard, Processes: t.Tally.Processes, Bytes: t.Tally.Bytes, Digest: t.Tally.Digest,
		})
	}

	return n.entry(cmd)
}

// Abort implements [Arbiter].
func (n *testNode) Abort(_ context.Context, s segue.SessionID, shards []segue.ShardID, reason string) error {
	_, err := n.entry(ownership.Abort{Session: s, Shards: shards, Reason: reason})

	return err
}

// OutOfSync implements [Arbiter].
func (n *testNode) OutOfSync(_ context.Context, s segue.SessionID, shards []segue.ShardID) error {
	_, err := n.entry(ownership.OutOfSync{Session: s, Shards: shards})

	return err
}

// Quarantine implements [Arbiter].
func (n *testNode) Quarantine(
	_ context.Context, s segue.SessionID, shard segue.ShardID, process segue.Address, reason string,
) (bool, error) {
	done, err := n.entry(ownership.Quarantine{Session: s, Shard: shard, Process: process.String(), Reason: reason})

	return err == nil && done[0], err
}

// Hold implements [Arbiter].
func (n *testNode) Hold(_ context.Context, shard segue.ShardID, reason, process string) error {
	_, err := n.entry(ownership.HoldShards{Shards: []segue.ShardID{shard}, Reason: reason, Process: process})

	return err
}

// ReportLoss implements [Arbiter].
func (n *testNode) ReportLoss(_ context.Context, l Loss) error {
	_, err := n.entry(ownership.ReportLoss{
		Shard: ownership.ShardEpoch(l.Shard), Node: l.From.Node, Inc: l.From.Inc, Count: uint64(len(l.Names)),
		Names: l.Names, All: l.Names == nil,
	})

	return err
}
