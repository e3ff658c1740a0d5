package history_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/history"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

func id(i int) segue.NodeID { return segue.NodeID{0: 0xd0, 15: byte(i)} }

// world applies entries as a node does.
type world struct {
	t     *ownership.Table
	log   history.Log
	index uint64
}

// do applies an entry that node 1 proposed.
func (w *world) do(cmd ownership.Command) {
	w.index++
	reading := history.Read(w.t, cmd)
	res := w.t.Apply(w.index, cmd)

	if e, ok := reading.Event(w.t, 1, cmd, &res); ok {
		w.log.Add(e)
	}
}

func (w *world) join(i int, release string) {
	w.do(ownership.Join{
		Node: id(i), Start: uint64(i), Name: fmt.Sprintf("shop_%s@n%d", release, i), Release: release, MaxLevel: ownership.MaxLevel, Hosting: true,
	})
}

func (w *world) epochs(shards ...segue.ShardID) []ownership.ShardEpoch {
	var list []ownership.ShardEpoch
	for _, s := range shards {
		list = append(list, ownership.ShardEpoch{Shard: s, Epoch: w.t.Shards[s].Epoch})
	}

	return list
}

// processOf returns a process of a shard.
func processOf(shard segue.ShardID, shards uint32) string {
	for i := 0; ; i++ {
		if a := (segue.Address{Kind: "cart", Key: fmt.Sprint(i)}); segue.ShardOf(a, shards) == shard {
			return a.String()
		}
	}
}

// During a pairing, other commands on the shard yield their usual events.
func TestEventsInAPairing(t *testing.T) {
	t.Parallel()

	w := &world{t: ownership.New()}
	w.do(ownership.Genesis{Cluster: "shop", ID: ownership.ClusterID{1}, Generation: 1, Shards: 4, Hash: ownership.ShardHash, Expect: 1})
	w.join(1, "1.0.0")
	w.join(2, "1.0.0")

	inc := func(i int) segue.Incarnation { return w.t.Members[id(i)].Inc }

	w.do(ownership.Place{Shards: []segue.ShardID{3}, Node: id(1), Inc: inc(1)})
	w.do(ownership.SetLevel{Level: ownership.LevelMirrors})
	w.do(ownership.Open{Session: 1, From: id(1), FromInc: inc(1), To: id(2), ToInc: inc(2), Shards: w.epochs(3), Pair: true})

	opened := w.index

	w.do(ownership.HoldShards{Shards: []segue.ShardID{3}, Process: "cart/7", Reason: "no currency"})
	w.do(ownership.Unhold{Shards: []segue.ShardID{3}})

	events, _ := w.log.Since(opened, 10)

	var got []history.Type
	for _, e := range events {
		got = append(got, e.Type)
	}

	if diff := cmp.Diff([]history.Type{history.ShardHeld, history.ShardReleased}, got); diff != "" {
		t.Errorf("events after the pairing began (-want +got):\n%s", diff)
	}
}

// Every kind of command is applied twice, and the repeat yields no event.
func TestAcceptedLossIsAnEvent(t *testing.T) {
	t.Parallel()

	w := &world{t: ownership.New()}
	w.do(ownership.Genesis{Cluster: "shop", ID: ownership.ClusterID{1}, Generation: 1, Shards: 2, Hash: ownership.ShardHash, Expect: 1})
	w.join(1, "1")
	w.join(2, "1")
	w.do(ownership.SetLevel{Level: ownership.LevelAccept})
	w.do(ownership.Place{Shards: []segue.ShardID{0, 1}, Node: id(1), Inc: 2})
	w.do(ownership.Fence{Node: id(1), Inc: 2, Reason: "silent"})
	w.do(ownership.Reassign{Shard: w.epochs(1)[0], To: id(2), ToInc: 3, Lost: 4})

	accept := ownership.AcceptLosses{Shards: []segue.ShardID{0, 1}, Seen: w.index, Actor: "bob", Reason: "rebuilt"}
	w.do(accept)
	w.do(accept) // asked again

	events, _ := w.log.Since(accept.Seen, 9)
	if len(events) != 1 || events[0].Type != history.LossAccepted || len(events[0].Shards) != 1 ||
		events[0].Text != "losses in 1 shard accepted by bob: rebuilt" {
		t.Errorf("events: %+v, want one", events)
	}
}

func TestEventsOfACrashedSource(t *testing.T) {
	t.Parallel()

	w := &world{t: ownership.New()}
	w.do(ownership.Genesis{Cluster: "shop", ID: ownership.ClusterID{1}, Generation: 1, Shards: 4, Hash: ownership.ShardHash, Expect: 1})
	w.join(1, "1")
	w.join(2, "1")
	w.do(ownership.SetLevel{Level: ownership.LevelSuspend})
	w.do(ownership.Place{Shards: []segue.ShardID{0}, Node: id(1), Inc: 2})
	w.do(ownership.Open{Session: 1, From: id(1), FromInc: 2, To: id(2), ToInc: 3, Shards: w.epochs(0)})
	w.do(ownership.Suspend{Node: id(1), Inc: 2})

	suspended := w.index

	for _, cmd := range w.t.AbortHandoffs(id(1)) {
		w.do(cmd)
	}

	var got []string

	events, _ := w.log.Since(suspended, 9)
	for _, e := range events {
		got = append(got, e.Text)
	}

	want := []string{
		"shop_1@n1 is no longer suspended, so its handoffs can end",
		"1 shard stayed at shop_1@n1: the source has stopped or is unreachable",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("events (-want +got):\n%s", diff)
	}
}

func TestEvents(t *testing.T) {
	t.Parallel()

	w := &world{t: ownership.New()}
	inc := func(i int) segue.Incarnation { return w.t.Members[id(i)].Inc }
	twice := func(cmd ownership.Command) { w.do(cmd); w.do(cmd) }
	open := func(session segue.SessionID, from, to int, shards ...segue.ShardID) {
		twice(ownership.Open{
			Session: session, From: id(from), FromInc: inc(from), To: id(to), ToInc: inc(to), Shards: w.epochs(shards...),
		})
	}

	twice(ownership.Genesis{Cluster: "shop", ID: ownership.ClusterID{1}, Generation: 1, Shards: 4, Hash: ownership.ShardHash, Expect: 1})
	w.join(1, "1.0.0")
	w.join(1, "1.0.0")
	w.do(history.Mark())
	twice(ownership.Place{Shards: []segue.ShardID{0, 1, 2, 3}, Node: id(1), Inc: inc(1)})
	w.join(2, "1.0.1")
	w.join(3, "1.0.1")
	twice(ownership.RolloutStart{Request: "r", From: "1.0.0", To: "1.0.1", Stages: []uint8{50, 100}, Actor: "alice", Reason: "ticket 7"})
	w.do(ownership.RolloutAdvance{Revision: 1, FromPhase: w.t.Rollouts[0].Phase, Phase: ownership.Paused, Message: "looks odd"})
	twice(ownership.RolloutAdvance{Revision: 1, FromPhase: ownership.Paused, Phase: ownership.Progressing})
	twice(ownership.RolloutAdvance{Revision: 1, FromPhase: ownership.Progressing, Phase: ownership.Progressing, Stage: 1})
	twice(ownership.Assign{Moves: []ownership.Move{{Shard: 0, To: id(2)}, {Shard: 1, To: id(2)}}, Cause: ownership.CauseRollout, Rollout: 1})
	open(1, 1, 2, 0, 1)
	twice(ownership.SetLevel{Level: ownership.LevelQuarantine})
	twice(ownership.Quarantine{Session: 1, Shard: 0, Process: processOf(0, 4), Reason: "no currency"})
	twice(ownership.Commit{Session: 1, Shards: []ownership.Tally{{Shard: 0, Processes: 7}}})
	twice(ownership.Abort{Session: 1, Shards: []segue.ShardID{1}, Reason: "the stream broke"})
	twice(ownership.HoldShards{Shards: []segue.ShardID{1}, Process: "cart/7", Reason: "no currency"})
	twice(ownership.Unhold{Shards: []segue.ShardID{1}})
	twice(ownership.Drain{Node: id(3), Inc: inc(3), On: true})
	twice(ownership.Drain{Node: id(3), Inc: inc(3)})
	open(2, 1, 3, 2)
	twice(ownership.SetLevel{Level: ownership.LevelMirrors})
	pairs := func(session segue.SessionID) {
		twice(ownership.Open{
			Session: session, From: id(1), FromInc: inc(1), To: id(2), ToInc: inc(2), Shards: w.epochs(3), Pair: true,
		})
	}

	twice(ownership.AssignMirror{Moves: []ownership.Move{{Shard: 3, To: id(2)}}})
	pairs(3)
	twice(ownership.Abort{Session: 3, Shards: []segue.ShardID{3}, Reason: "the stream broke"})
	pairs(4)
	twice(ownership.Commit{Session: 4, Shards: []ownership.Tally{{Shard: 3}}})
	twice(ownership.OutOfSync{Session: 4, Shards: []segue.ShardID{3}})
	twice(ownership.SetLevel{Level: ownership.LevelSuspend})
	twice(ownership.Suspend{Node: id(2), Inc: inc(2)})
	twice(ownership.Resume{Node: id(2), Inc: inc(2)})
	twice(ownership.Fence{Node: id(1), Inc: inc(1), Reason: "silent for 30s"})
	w.do(ownership.Recover{Shard: w.epochs(2)[0], To: id(3), ToInc: inc(3), Known: 4})
	twice(ownership.ReportLoss{Shard: w.epochs(2)[0], Node: id(1), Inc: inc(1), Count: 1, Names: []string{"cart/9"}})
	w.do(ownership.Reassign{Shard: w.epochs(1)[0], To: id(2), ToInc: inc(2), Lost: 12})
	w.do(ownership.Reassign{Shard: w.epochs(3)[0], To: id(2), ToInc: inc(2)})
	twice(ownership.ReportLoss{Shard: w.epochs(1)[0], Node: id(1), Inc: inc(1), Reset: true})
	twice(ownership.RolloutAdvance{Revision: 1, FromPhase: ownership.Progressing, FromStage: 1, Phase: ownership.Completed, Stage: 1})
	twice(ownership.Leave{Node: id(1), Inc: inc(1)})
	w.join(4, "1.0.1")
	twice(ownership.Leave{Node: id(4), Inc: inc(4)})

	var got strings.Builder

	events, _ := w.log.Since(0, 1000)
	for _, e := range events {
		fmt.Fprintf(&got, "%d %s %v %q %q %d: %s\n", e.Index, e.Type, e.Shards, e.Node, e.To, e.Rollout, e.Text)
	}

	path := filepath.Join("testdata", "events.txt")
	if os.Getenv("UPDATE_GOLDEN") == "1" {
		if err := os.WriteFile(path, []byte(got.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	if diff := cmp.Diff(string(want), got.String()); diff != "" {
		t.Errorf("%s differs (-want +got):\n%s", path, diff)
	}
}

func TestLog(t *testing.T) {
	t.Parallel()

	var l history.Log

	check := func(what string, since uint64, limit, n int, first, from uint64) {
		t.Helper()

		events, gotFrom := l.Since(since, limit)
		if len(events) != n || gotFrom != from || (n > 0 && events[0].Index != first) {
			t.Errorf("%s: Since(%d, %d) = %d events, complete after %d, want %d from %d on, %d", what, since, limit, len(events), gotFrom, n, first, from)
		}
	}

	check("nothing happened", 0, 9, 0, 0, 0)

	l.Catch(0, history.Past{From: 10})
	check("a snapshot without a past", 0, 9, 0, 0, 10)

	for i := range uint64(2*history.MaxEvents - 1) {
		l.Add(history.Event{Index: 10 + 2*(i+1)}) // every other entry is an event
	}

	check("full", 0, 3, 3, 12, 10)
	check("between two", 13, 1e6, 2*history.MaxEvents-2, 14, 10)

	l.Add(history.Event{Index: 1e6})

	dropped := uint64(10 + 2*history.MaxEvents)
	check("over the limit", 0, 1e6, history.MaxEvents, dropped+2, dropped)
	check("the last", dropped+1, 1, 1, dropped+2, dropped)
	check("up to date", 1e6, 9, 0, 0, dropped)
}

// A node that missed entries continues with another node's history.
func TestPast(t *testing.T) {
	t.Parallel()

	const last = 3 * history.MaxPast

	var teller history.Log
	for i := range uint64(last) {
		teller.Add(history.Event{Index: i + 1, Type: history.ShardMoved})
	}

	for _, tt := range []struct {
		name          string
		applied, from uint64
	}{
		{"a new node", 0, last - history.MaxPast},
		{"one that was away for long", last - history.MaxPast - 1, last - history.MaxPast},
		{"one that was away for as long as possible", last - history.MaxPast, 0},
		{"one that was away for a moment", last - 3, 0},
		{"one that missed nothing", last, 0},
	} {
		var l history.Log
		for i := range tt.applied {
			l.Add(history.Event{Index: i + 1})
		}

		l.Catch(tt.applied, teller.Past())

		events, from := l.Since(0, last)
		if from != tt.from || len(events) != int(last-from) {
			t.Errorf("%s: knows %d events after %d, want all after %d", tt.name, len(events), from, tt.from)
		}

		want, _ := teller.Since(max(tt.applied, from), last)
		if got, _ := l.Since(max(tt.applied, from), last); !cmp.Equal(want, got) {
			t.Errorf("%s: what it missed differs (-want +got):\n%s", tt.name, cmp.Diff(want, got))
		}
	}
}
