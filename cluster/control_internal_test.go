package cluster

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
	counts := []countBody{{Shard: 1, Processes: 2}}
	spans := timeline.Timeline{{Term: 1, Began: 2, After: 3, Last: 4}}

	for name, message := range map[string]any{
		"envelope": &envelope{Op: codeRenew, Body: []byte{0xc0}},
		"answer":   &answer{Code: "not_leader", Detail: "why", Leader: id, Body: []byte{0xc0}},
		"status": &Status{
			Node: id, Name: "shop_1@h", Start: 1, Cluster: ownership.ClusterID{2}, Generation: 3, Virgin: true, Expect: 4, Leader: id,
			Applied: 5, Table: 6, Term: 7, Config: 8, Contact: -1,
		},
		"propose": &proposeBody{Entry: []byte{1}},
		"result":  &ownership.Result{Index: 1, Verdicts: []ownership.Verdict{{Shard: 2, Refusal: ownership.RefusedBusy}}, Incarnation: 3, Revision: 4},
		"renew": &renewBody{
			Node: id, Inc: 1, Counts: counts, Kept: []segue.ShardID{3}, KeptInc: 4, Mirrored: []segue.ShardID{1},
		},
		"grant":  &grantBody{Shards: counts, After: 5},
		"counts": &countsBody{Shards: counts},
		"node":   &nodeBody{Node: id, Inc: 1, Start: 2},
		"leave":  &leaveBody{Gone: true, Why: "why"},
		"leases": &leasesBody{FenceAfter: 30_000, Leases: []leaseBody{{Node: id, Runs: true, Silent: 5}}},
		"cookie": &cookieBody{Step: cookie.Use, Key: "k"},
		"cookie-node": &cookie.Node{
			Uses: "a", Accepts: []string{"a", "b"}, File: "a", Next: "b", Problem: "why",
		},
		"promise": &promiseBody{Node: id, Try: 1, Ends: true},
		"pull":    &pullBody{Request: &consensus.RelayRequest{Term: 1, Index: 2, Snapshot: "s", Offset: 3}},
		"pulled": &pulledBody{Servers: []segue.NodeID{id}, Batch: &consensus.RelayBatch{
			Term: 1, Leader: id, Entries: []consensus.RelayEntry{{Term: 1, Type: 2, Data: []byte{3}, Extensions: []byte{4}, AppendedAt: 5}},
			Snapshot: &consensus.RelaySnapshot{ID: "s", Term: 1, Index: 2, Configuration: []byte{3}, ConfigurationIndex: 4, Size: 5, Chunk: []byte{6}},
		}},
		"log-end":     &logEndBody{Term: 1, Index: 2},
		"recover":     &recoverBody{Generation: 1, Lost: []segue.NodeID{id}, Force: true},
		"generation":  &generationBody{First: 1001},
		"name":        &nameBody{Name: "shop_1@h"},
		"predecessor": &predecessorBody{Run: nodeBody{Node: id, Inc: 1, Start: 2}, Leader: id},
		"disk":        &diskBody{Write: 1},
		"missing-of":  &missingRequest{Node: id},
		"missing":     &missingBody{For: 1},
		"connects":    &connectsBody{Quorum: true},
		"campaign":    &campaignBody{Term: 1},
		"rewound":     &rewoundBody{Start: 1, Timeline: spans, Owned: []segue.ShardID{2}},
		"branch":      &branchReport{Timeline: spans, Joined: true, Leased: true, Addr: "h:1"},
		"said":        &askBody{Bytes: []byte{1}},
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

// The compiler cannot tell that an operation is missing from the table of handlers.
func TestEveryOpcodeHasAHandler(t *testing.T) {
	t.Parallel()

	handlers := new(Cluster).controlHandlers()

	for code := codeStatus; code < codeEnd; code++ {
		if _, ok := handlers[code]; !ok {
			t.Errorf("opcode %d has no handler", code)
		}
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
	if err := readAnswer(later(&answer{Body: later(&want)}), &got); err != nil {
		t.Fatal(err)
	}

	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the status was misread (-want +got):\n%s", diff)
	}
}
