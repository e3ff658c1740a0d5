package ownership_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
)

// The epoch of a shard only grows, for any sequence of commands, and equal logs
// give equal tables and snapshots.
func TestRandomLogs(t *testing.T) {
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 0))
		f, twin := formed(t, 2), formed(t, 2)

		if seed%2 == 0 {
			for _, n := range []segue.NodeID{a, b, c} {
				for _, x := range []*fixture{f, twin} {
					x.want(ownership.Done, ownership.Join{Node: n, Start: 70, Name: n.String(), Release: "1", MaxLevel: ownership.MaxLevel, Hosting: true})
				}
			}

			f.want(ownership.Done, ownership.SetLevel{Level: ownership.MaxLevel})
			twin.want(ownership.Done, ownership.SetLevel{Level: ownership.MaxLevel})
		}

		for range 300 {
			cmd := randomCommand(rng, f)
			before := f.table.Clone()

			f.apply(cmd)

			data, err := ownership.Encode(cmd, 1, 2)
			if err != nil {
				t.Fatal(err)
			}

			_, decoded, err := ownership.Decode(data)
			if err != nil {
				t.Fatal(err)
			}

			twin.apply(decoded)

			for i := range len(before.Shards) + len(before.Quarantined) {
				was, s := before.At(segue.ShardID(i)), f.table.At(segue.ShardID(i))
				if s.Epoch < was.Epoch || s.LastSession < was.LastSession {
					t.Fatalf("seed %d: %s took shard %d from %+v to %+v", seed, cmd.Type(), i, was, s)
				}

				if s.Owner != was.Owner && s.Epoch == was.Epoch {
					t.Fatalf("seed %d: %s gave shard %d another owner at the same epoch", seed, cmd.Type(), i)
				}
			}
		}

		var one, two bytes.Buffer
		if _, err := f.table.WriteTo(&one); err != nil {
			t.Fatal(err)
		}

		if _, err := twin.table.WriteTo(&two); err != nil {
			t.Fatal(err)
		}

		if !bytes.Equal(one.Bytes(), two.Bytes()) {
			t.Fatalf("seed %d: equal logs gave different snapshots", seed)
		}

		back, err := ownership.Read(&one)
		if err != nil {
			t.Fatal(err)
		}

		if diff := cmp.Diff(f.table, back.Table); diff != "" {
			t.Fatalf("seed %d: table after a snapshot (-want +got):\n%s", seed, diff)
		}
	}
}

func randomCommand(rng *rand.Rand, f *fixture) ownership.Command {
	nodes := []segue.NodeID{a, b, c}
	n, m := nodes[rng.IntN(3)], nodes[rng.IntN(3)]
	s := segue.ShardID(rng.IntN(2 + len(f.table.Quarantined)))
	row := f.table.At(s)
	at := ownership.ShardEpoch{Shard: s, Epoch: row.Epoch}

	switch rng.IntN(17) {
	case 16:
		return ownership.AcceptLosses{Shards: []segue.ShardID{s}, Seen: f.index - rng.Uint64N(9)}
	case 15:
		return ownership.Suspend{Node: n, Inc: f.inc(n)}
	case 14:
		return ownership.Resume{Node: n, Inc: f.inc(n)}
	case 13:
		return ownership.AssignMirror{Moves: []ownership.Move{{Shard: s, To: n}}}
	case 12:
		return ownership.Quarantine{Session: row.LastSession, Shard: s, Process: fmt.Sprint("cart/", rng.IntN(9)), Reason: "odd"}
	case 0:
		return ownership.Place{Shards: []segue.ShardID{s}, Node: n, Inc: f.inc(n)}
	case 1:
		return ownership.Assign{Moves: []ownership.Move{{Shard: s, To: n}}}
	case 2, 3:
		return ownership.Open{
			Session: row.LastSession + segue.SessionID(rng.IntN(2)), From: row.Owner, FromInc: row.OwnerInc, To: m, ToInc: f.inc(m),
			Bake: rng.IntN(2) == 0, Pair: rng.IntN(3) == 0, Shards: []ownership.ShardEpoch{at},
		}
	case 4, 5:
		return ownership.Commit{Session: row.LastSession, Shards: []ownership.Tally{{Shard: s, Processes: 1}}}
	case 6:
		return ownership.Abort{Session: row.LastSession, Shards: []segue.ShardID{s}}
	case 7:
		return ownership.OutOfSync{Session: row.LastSession, Shards: []segue.ShardID{s}}
	case 8:
		return ownership.Fence{Node: n, Inc: f.inc(n)}
	case 9:
		return ownership.Recover{Shard: at, To: m, ToInc: f.inc(m)}
	case 10:
		return ownership.Reassign{Shard: at, To: m, ToInc: f.inc(m), Lost: uint64(rng.IntN(3))}
	default:
		return ownership.Join{Node: n, Start: rng.Uint64() | 1, Name: n.String(), Release: "1", MaxLevel: ownership.MaxLevel, Hosting: true}
	}
}

func TestDecodeRefuses(t *testing.T) {
	good, err := ownership.Encode(ownership.SetLevel{Level: 1}, 1, 1)
	if err != nil {
		t.Fatal(err)
	}

	for name, data := range map[string][]byte{
		"nothing":   nil,
		"garbage":   []byte("not an entry"),
		"truncated": good[:len(good)-1],
		"trailing":  append(bytes.Clone(good), 0),
	} {
		if _, _, err := ownership.Decode(data); err == nil {
			t.Errorf("Decode of %s succeeded", name)
		}
	}
}

// Golden files: entries that were written once must decode for ever.
func TestGoldenEntries(t *testing.T) {
	for _, cmd := range []ownership.Command{
		ownership.Genesis{Cluster: "donation", ID: ownership.ClusterID{1, 2}, Generation: 1, Shards: 256, Hash: 1, Expect: 3},
		ownership.Join{Node: a, Start: 5, Name: "x_1@h", Release: "1", Addrs: ownership.Addrs{Gossip: "h:1", Data: "h:2"}, MaxLevel: 1, Host: "boot", Hosting: true},
		ownership.Leave{Node: a, Inc: 2},
		ownership.Place{Shards: []segue.ShardID{0, 1}, Node: a, Inc: 2},
		ownership.Assign{Moves: []ownership.Move{{Shard: 1, To: b}}, Cause: ownership.CauseRollout, Rollout: 1},
		ownership.HoldShards{Shards: []segue.ShardID{1}, Reason: "transform", Process: "campaign/x"},
		ownership.Unhold{Shards: []segue.ShardID{1}},
		ownership.Drain{Node: a, Inc: 2, On: true},
		ownership.Open{Session: 9, From: a, FromInc: 2, To: b, ToInc: 3, Shards: []ownership.ShardEpoch{{Shard: 1, Epoch: 4}}},
		commit(9),
		abort(9),
		ownership.OutOfSync{Session: 9, Shards: []segue.ShardID{1}},
		ownership.Fence{Node: a, Inc: 2, Reason: "lease"},
		ownership.Recover{Shard: ownership.ShardEpoch{Shard: 1, Epoch: 4}, To: b, ToInc: 3},
		ownership.Reassign{Shard: ownership.ShardEpoch{Shard: 1, Epoch: 4}, To: b, ToInc: 3, Lost: 2},
		ownership.ReportLoss{Shard: ownership.ShardEpoch{Shard: 1, Epoch: 4}, Node: a, Inc: 2, Count: 1, Names: []string{"campaign/x"}},
		ownership.RolloutStart{Request: "r", From: "1.0.0", To: "1.0.1", Stages: []uint8{5, 50, 100}, Actor: "me", Reason: "why", At: 7},
		ownership.RolloutAdvance{Revision: 1, FromPhase: ownership.Progressing, Phase: ownership.Completed, Stage: 2, Message: "m", At: 8},
		ownership.SetLevel{Level: 1},
		ownership.Quarantine{Session: 9, Shard: 1, Process: "campaign/x", Reason: "transform"},
		ownership.AssignMirror{Moves: []ownership.Move{{Shard: 1, To: b}}},
		ownership.Open{Session: 9, From: a, FromInc: 2, To: b, ToInc: 3, Shards: []ownership.ShardEpoch{{Shard: 1, Epoch: 4}}, Pair: true},
		ownership.Suspend{Node: a, Inc: 2},
		ownership.Resume{Node: a, Inc: 2},
		ownership.Commit{Session: 9, Shards: []ownership.Tally{{Shard: 1}}, Pacing: map[string]uint64{"throttled": 3}},
		ownership.RolloutStart{Request: "r", From: "1.0.0", To: "1.0.1", Stages: []uint8{100}, Pace: ownership.Pace{MaxPause: 500, Off: true}},
		ownership.RolloutStart{Request: "r", From: "1.0.0", To: "1.0.1", Stages: []uint8{5, 100}, StageTime: 600_000},
		ownership.RolloutAdvance{Revision: 1, FromPhase: ownership.Gating, Phase: ownership.Progressing, Stage: 1, Request: "once"},
	} {
		data, err := ownership.Encode(cmd, 3, 4)
		if err != nil {
			t.Fatal(err)
		}

		name := cmd.Type().String()

		switch c := cmd.(type) {
		case ownership.Open:
			if c.Pair {
				name = "open_pair"
			}
		case ownership.Commit:
			if c.Pacing != nil {
				name = "commit_pacing"
			}
		case ownership.RolloutStart:
			if c.Pace != (ownership.Pace{}) {
				name = "rollout_start_pace"
			}

			if c.StageTime != 0 {
				name = "rollout_start_stage_time"
			}
		case ownership.RolloutAdvance:
			if c.Request != "" {
				name = "rollout_advance_request"
			}
		}

		wiretest.Golden(t, name, data)

		_, back, err := ownership.Decode(data)
		if err != nil {
			t.Fatal(err)
		}

		if diff := cmp.Diff(cmd, back); diff != "" {
			t.Errorf("%s after a round trip (-want +got):\n%s", cmd.Type(), diff)
		}
	}
}

// What one node writes in place of a long log, all others read, older ones too.
func TestSnapshotsStayReadable(t *testing.T) {
	t.Parallel()

	node, digest := segue.NodeID{1}, segue.Digest{2}
	shard := ownership.Shard{
		Owner: node, OwnerInc: 2, Assigned: node, Cause: ownership.CauseRollout, Rollout: 3, AssignedMirror: node, Epoch: 4, LastSession: 5,
		LastOutcome: ownership.OutcomeCommitted, Session: ownership.Session{ID: 6, From: node, FromInc: 7, To: node, ToInc: 8, Bake: true, Index: 9, Pair: true},
		Mirror: ownership.Mirror{Node: node, Inc: 9, Session: 10}, Hold: ownership.Hold{Reason: "transform", Process: "campaign/x", Index: 11},
		Known: 12, Lost: 13,
	}
	held := []ownership.Held{{Shard: 1, Process: "campaign/x", Reason: "transform"}}
	table := &ownership.Table{
		Cluster: "donation", ID: ownership.ClusterID{1, 2}, Generation: 1, Base: ownership.Base{Term: 2, Index: 3}, Level: 4, Index: 5,
		Expect: 3, Voters: 5, Shards: []ownership.Shard{{}, shard},
		Members: map[segue.NodeID]ownership.Member{node: {
			Node: node, Inc: 2, Start: 3, Name: "x_1@h", Release: "1", MaxLevel: 4, Host: "boot", Hosting: true, Durable: true, Draining: true,
			Fenced: true, Suspended: true, Resumed: 5, Addrs: ownership.Addrs{Gossip: "h:1", Data: "h:2", Admin: "h:3", Gateway: "h:4", Ops: "h:5"},
		}},
		Rollouts: []ownership.Rollout{{
			Revision: 1, Request: "r", From: "1", To: "2", Stages: []uint8{5, 100}, Stage: 1, Phase: ownership.Baking, Undoes: 2, Actor: "me",
			Reason: "why", Message: "m", Started: 3, Updated: 4, Since: 5, Aborted: true, Bake: 6, Level: 7,
			Budget: ownership.Budget{Set: true, Most: 7, Abort: true, Spent: 8}, Pace: ownership.Pace{MaxPause: 9, Off: true},
			Ledger: ownership.Ledger{
				Moved: 1, Bytes: 2, Shards: 3, Digest: digest, Lost: 4, Aborted: 5, Held: held, Pauses: []byte{6}, Restarts: 7,
				Quarantined: held, Pacing: map[string]uint64{"throttled": 8},
			},
		}},
		Losses:      []ownership.Loss{{Index: 1, Shard: 2, Node: node, Inc: 3, Count: 4, Names: []string{"campaign/x"}, Rollout: 5}},
		Quarantined: []ownership.Quarantined{{Shard: shard, Process: "campaign/x", Home: 1, Release: "2", Unread: true}},
	}

	var b bytes.Buffer
	if _, err := (ownership.Snapshot{Table: table, Past: []byte{1}}).WriteTo(&b); err != nil {
		t.Fatal(err)
	}

	wiretest.Golden(t, "snapshot", b.Bytes())

	got, err := ownership.Read(&b)
	if err != nil {
		t.Fatal(err)
	}

	if diff := cmp.Diff(table, got.Table); diff != "" {
		t.Errorf("a snapshot is not read as it was written (-want +got):\n%s", diff)
	}
}
