package request

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/fsm"
	"github.com/segue-cluster/segue/internal/cluster/consensus"
	"github.com/segue-cluster/segue/internal/cluster/cookie"
	"github.com/segue-cluster/segue/internal/cluster/history"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/cluster/timeline"
	"github.com/segue-cluster/segue/internal/wire"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
)

// The encoding of control messages is stable across versions of Segue.
func TestControlOnTheWire(t *testing.T) {
	t.Parallel()

	id := segue.NodeID{0xd0, 6: 0x40, 8: 0x80, 15: 1}
	counts := []CountBody{{Shard: 1, Processes: 2}}
	spans := timeline.Timeline{{Term: 1, Began: 2, After: 3, Last: 4}}

	for name, message := range map[string]any{
		"envelope": &envelope{Op: OpRenew.code, Body: []byte{0xc0}},
		"answer":   &Answer{Code: "not_leader", Detail: "why", Leader: id, Body: []byte{0xc0}},
		"status": &Status{
			Node: id, Name: "shop_1@h", Start: 1, Cluster: ownership.ClusterID{2}, Generation: 3, Virgin: true, Expect: 4, Leader: id,
			Applied: 5, Table: 6, Term: 7, Config: 8, Contact: -1,
		},
		"propose": &ProposeBody{Entry: []byte{1}},
		"result":  &ownership.Result{Index: 1, Verdicts: []ownership.Verdict{{Shard: 2, Refusal: ownership.RefusedBusy}}, Incarnation: 3, Revision: 4},
		"renew": &RenewBody{
			Node: id, Inc: 1, Counts: counts, Kept: []segue.ShardID{3}, KeptInc: 4, Mirrored: []segue.ShardID{1},
		},
		"grant":  &GrantBody{Shards: counts, After: 5},
		"counts": &CountsBody{Shards: counts},
		"node":   &NodeBody{Node: id, Inc: 1, Start: 2},
		"leave":  &LeaveBody{Gone: true, Why: "why"},
		"leases": &LeasesBody{FenceAfter: 30_000, Leases: []LeaseBody{{Node: id, Runs: true, Silent: 5}}},
		"cookie": &CookieBody{Step: cookie.Use, Key: "k"},
		"cookie-node": &cookie.Node{
			Uses: "a", Accepts: []string{"a", "b"}, File: "a", Next: "b", Problem: "why",
		},
		"promise": &PromiseBody{Node: id, Try: 1, Ends: true},
		"pull":    &PullBody{Request: &consensus.RelayRequest{Term: 1, Index: 2, Snapshot: "s", Offset: 3}},
		"pulled": &PulledBody{Servers: []segue.NodeID{id}, Batch: &consensus.RelayBatch{
			Term: 1, Leader: id, Entries: []consensus.RelayEntry{{Term: 1, Type: 2, Data: []byte{3}, Extensions: []byte{4}, AppendedAt: 5}},
			Snapshot: &consensus.RelaySnapshot{ID: "s", Term: 1, Index: 2, Configuration: []byte{3}, ConfigurationIndex: 4, Size: 5, Chunk: []byte{6}},
		}},
		"log-end":     &LogEndBody{Term: 1, Index: 2},
		"recover":     &RecoverBody{Generation: 1, Lost: []segue.NodeID{id}, Force: true},
		"generation":  &GenerationBody{First: 1001},
		"name":        &NameBody{Name: "shop_1@h"},
		"predecessor": &PredecessorBody{Run: NodeBody{Node: id, Inc: 1, Start: 2}, Leader: id},
		"disk":        &DiskBody{Write: 1},
		"missing-of":  &MissingRequest{Node: id},
		"missing":     &MissingBody{For: 1},
		"connects":    &ConnectsBody{Quorum: true},
		"campaign":    &CampaignBody{Term: 1},
		"rewound":     &RewoundBody{Start: 1, Timeline: spans, Owned: []segue.ShardID{2}},
		"said":        &AskBody{Bytes: []byte{1}},
		"past": &fsm.Metadata{
			Events: history.Past{From: 1, Events: []history.Event{{
				Index: 2, Time: time.Unix(3, 4).UTC(), Type: history.MemberJoined, Node: "a", To: "b", Shards: []segue.ShardID{5}, Rollout: 6, Text: "why",
			}}},
			Usage: map[segue.ShardID]fsm.Usage{5: {Index: 7, Used: true, Lost: 8}},
		},
	} {
		wiretest.Message(t, name, message)
	}
}

// A node decodes responses that have fields from a later version.
func TestAnswersOfLaterVersions(t *testing.T) {
	t.Parallel()

	later := func(v any) []byte {
		b, err := wire.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}

		fields, err := wire.SplitMap(b, nil)
		if err != nil {
			t.Fatal(err)
		}

		fields = append(fields, wire.Field{Name: []byte("zz"), Value: []byte{0x91, 0xc0}}) // a list of nil

		return wire.JoinMap(nil, fields)
	}

	want := Status{Node: segue.NodeID{1}, Applied: 5, Contact: -1}

	var got Status
	if err := readAnswer(later(&Answer{Body: later(&want)}), &got); err != nil {
		t.Fatal(err)
	}

	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the status was misread (-want +got):\n%s", diff)
	}
}
