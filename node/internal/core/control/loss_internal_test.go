package control

import (
	"context"
	"strings"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/httpapi/apitest"
)

// A soleMember owns shard 0, and applies its proposals to its own table.
type soleMember struct{ table *ownership.Table }

func newSoleMember() soleMember {
	m := soleMember{ownership.New()}
	m.apply(ownership.Genesis{Cluster: "shop", ID: ownership.ClusterID{1}, Generation: 1, Shards: 12, Hash: ownership.ShardHash})
	m.apply(ownership.Join{Node: m.ID(), Start: 1, Name: "shop_1.0.0@a", Release: "1.0.0", MaxLevel: 1, Hosting: true})
	m.apply(ownership.Place{Shards: []segue.ShardID{0}, Node: m.ID(), Inc: m.Inc()})

	return m
}

func (soleMember) ID() segue.NodeID                    { return apitest.Node(1) }
func (soleMember) Inc() segue.Incarnation              { return 2 }
func (m soleMember) Table(read func(*ownership.Table)) { read(m.table) }

func (soleMember) Until(context.Context, func(*ownership.Table) bool) error { return nil }

func (m soleMember) Propose(_ context.Context, cmd ownership.Command) (ownership.Result, error) {
	b, err := ownership.Encode(cmd, 1, 1)
	if err != nil {
		return ownership.Result{}, err
	}

	_, decoded, err := ownership.Decode(b)
	if err != nil {
		return ownership.Result{}, err
	}

	return m.apply(decoded), nil
}

func (m soleMember) apply(cmd ownership.Command) ownership.Result {
	return m.table.Apply(m.table.Index+1, cmd)
}

// loss returns a loss of processes in the current epoch of shard 0.
func (m soleMember) loss(names ...string) handoff.Loss {
	return handoff.Loss{
		Shard: handoff.ShardEpoch{Shard: 0, Epoch: m.table.Shards[0].Epoch}, From: handoff.Peer{Node: apitest.Node(2), Inc: 1},
		Names: names,
	}
}

// The table records the loss of every process that there may be, with the longest address too.
func TestLossesOfAnyName(t *testing.T) {
	t.Parallel()

	longest := segue.Address{Kind: strings.Repeat("k", segue.MaxKindLen), Key: "x" + strings.Repeat("é", segue.MaxKeyLen/2-1)}
	if err := longest.Validate(); err != nil {
		t.Fatal(err)
	}

	m := newSoleMember()

	err := RecordLoss(t.Context(), m, m.loss("cart/1", longest.String()))
	if err != nil || len(m.table.Losses) != 1 || m.table.Losses[0].Count != 2 {
		t.Errorf("the report of a loss = %v, recorded are %+v, want both processes", err, m.table.Losses)
	}
}

// An open session can commit, or a quarantine can end, between a loss and its report.
func TestLossIsRecordedAfterItsEpoch(t *testing.T) {
	t.Parallel()

	for fenced, want := range map[bool]int{false: 1, true: 0} {
		m := newSoleMember()
		loss := m.loss("cart/1")

		m.table.Shards[0].Epoch++

		member := m.table.Members[m.ID()]
		member.Fenced = fenced
		m.table.Members[m.ID()] = member

		if err := RecordLoss(t.Context(), m, loss); err != nil || len(m.table.Losses) != want {
			t.Errorf("fenced: %t: RecordLoss = %v with the records %+v, want %d", fenced, err, m.table.Losses, want)
		}
	}
}
