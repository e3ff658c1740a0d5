package ownership_test

import (
	"bytes"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// replay applies a command as the log holds it.
func (f *fixture) replay(cmd ownership.Command) {
	f.t.Helper()

	entry, err := ownership.Encode(cmd, 1, 1)
	if err == nil {
		_, cmd, err = ownership.Decode(entry)
	}

	if err != nil {
		f.t.Fatal(err)
	}

	f.want(ownership.Done, cmd)
}

// copies returns the table, its clone, and the table of its snapshot.
func (f *fixture) copies() map[string]*ownership.Table {
	f.t.Helper()

	var b bytes.Buffer
	if _, err := f.table.WriteTo(&b); err != nil {
		f.t.Fatal(err)
	}

	restored, err := ownership.Read(&b)
	if err != nil {
		f.t.Fatal(err)
	}

	return map[string]*ownership.Table{"replayed": f.table, "cloned": f.table.Clone(), "restored": restored.Table}
}

// The texts are those that the named release, and all later ones, have stored.
func TestFactsOfStoredRollouts(t *testing.T) {
	t.Parallel()

	const auto = "auto/1/replicas=3/stage-ms=60000/1.1.0"

	params := ownership.Automatic{Revision: 1, Replicas: 3, StageTime: 60000}
	superseded := ownership.Facts{Ending: ownership.Superseded, Successor: "1.2.0"}

	for name, tt := range map[string]struct {
		request, to, reason, message string
		want                         ownership.Facts
	}{
		"0.1.0 aborted":         {"r", "1.1.0", "", "aborted by ops: superseded with 1.2.0", ownership.Facts{}},
		"0.1.0 superseded":      {"r", "1.1.0", "", "superseded with 1.2.0 by ops: too slow", superseded},
		"0.1.0 deserted":        {"r", "1.1.0", "", "no node of release 1.1.0 is left", ownership.Facts{Ending: ownership.Deserted}},
		"0.1.0 without source":  {"r", "1.1.0", "", "no node of release 1.0.0 is left to go back to", ownership.Facts{}},
		"0.1.0 chosen ID":       {"auto/mine", "1.1.0", "", "", ownership.Facts{}},
		"0.1.0 ID of no nodes":  {"auto/1/replicas=0/stage-ms=5/1.1.0", "1.1.0", "", "", ownership.Facts{}},
		"0.2.0 automatic":       {auto, "1.1.0", "release 1.1.0 joined", "", ownership.Facts{Auto: params}},
		"0.2.0 not started":     {auto, "1.1.0 (not started)", "it failed", "it failed", ownership.Facts{Auto: params, Unstarted: true}},
		"0.2.0 superseded":      {"r", "1.1.0", "", "superseded with 1.2.0 by auto-rollout", superseded},
		"0.2.0 without source":  {"r", "1.1.0", "", "no node of release 1.0.0 is left to roll back to", ownership.Facts{}},
		"0.7.0 superseded bake": {"r", "1.1.0", "", "superseded with 1.2.0 by ops and 2 shards are held on their old owners", superseded},
		"0.7.0 outage":          {"r", "1.1.0", "", "all nodes crashed", ownership.Facts{Ending: ownership.Outage}},
		"0.7.0 alone": {
			auto, "1.1.0", "release 1.1.0 joined; not compared: release 1.0.0 did not answer", "",
			ownership.Facts{Auto: params, NotCompared: "release 1.0.0 did not answer"},
		},
	} {
		f := formed(t, 1)
		check := func(want ownership.Facts) {
			for how, table := range f.copies() {
				ro := &table.Rollouts[0]
				if diff := cmp.Diff(want, ro.Facts); diff != "" || ro.Target() != "1.1.0" || ro.Automatic() != (tt.request == auto) {
					t.Errorf("%s, %s: target %q, automatic %v (-want +got):\n%s", name, how, ro.Target(), ro.Automatic(), diff)
				}
			}
		}
		started := ownership.Facts{Auto: tt.want.Auto, Unstarted: tt.want.Unstarted, NotCompared: tt.want.NotCompared}

		f.replay(ownership.RolloutStart{Request: tt.request, From: "1.0.0", To: tt.to, Reason: tt.reason, Stages: []uint8{100}})
		check(started)

		f.replay(ownership.RolloutAdvance{Revision: 1, FromPhase: ownership.Progressing, Phase: ownership.Baking, Message: tt.message})
		check(tt.want)

		f.replay(ownership.RolloutStart{Request: "undo", From: "1.1.0", To: "1.0.0", Undoes: 1, Stages: []uint8{100}})
		check(started) // the undo replaces the message
	}
}

func TestFactsAreWrittenAsReleased(t *testing.T) {
	t.Parallel()

	for want, got := range map[string]string{
		"auto/4/replicas=3/stage-ms=60000/1.1.0": ownership.Automatic{Revision: 4, Replicas: 3, StageTime: 60000}.RequestID("1.1.0"),
		"1.1.0 (not started)":                    ownership.RolloutStart{To: "1.1.0"}.Unstarted("why").To,
		"joined; not compared: a shard":          ownership.WithNotCompared("joined", "a shard"),
		"superseded with 1.2.0":                  ownership.Superseded.Message("1.2.0"),
		"no node of release 1.1.0 is left":       ownership.Deserted.Message("1.1.0"),
		"all nodes crashed":                      ownership.Outage.Message("1.1.0"),
	} {
		if got != want {
			t.Errorf("wrote %q, but released versions expect %q", got, want)
		}
	}
}

func TestMembersHaveTheStorageOfTheirTokens(t *testing.T) {
	t.Parallel()

	for start, want := range map[uint64]ownership.Storage{
		0x11: ownership.StorageNone, 0x13: ownership.StorageNone, 0x12: ownership.StorageLocal, 0x14: ownership.StorageShared,
	} {
		f, node := formed(t, 1), segue.NodeID{9}
		f.replay(ownership.Join{Node: node, Start: start, Name: "n", Release: "1.0.0", MaxLevel: 1, Hosting: true})

		for how, table := range f.copies() {
			if got := table.Members[node].Storage; got != want {
				t.Errorf("token %#x, %s: storage %d, want %d", start, how, got, want)
			}
		}
	}
}
