package notes_test

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/shard/notes/notestest"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
)

// A sample is a write whose Raft entry a released version has left in a golden file.
type sample struct {
	golden string
	spec   string // key of its row in the table
	// before is the note that the write replaces. Version 0: none.
	before ownership.Note
	write  func(t *testing.T, log notes.Log)
	// read checks that a table with the golden entry yields the written value.
	read func(t *testing.T, table *ownership.Table, c ownership.RolloutAdvance)
}

func sampleOf[V any](golden, spec string, key notes.Key[V], value V) sample {
	return sample{
		golden: golden, spec: spec,
		write: func(t *testing.T, log notes.Log) {
			t.Helper()

			if err := key.Set(t.Context(), log, value); err != nil {
				t.Fatal(err)
			}
		},
		read: func(t *testing.T, table *ownership.Table, _ ownership.RolloutAdvance) {
			t.Helper()

			got := key.Read(table)
			if diff := cmp.Diff(value, got.Value); diff != "" || !got.Found {
				t.Errorf("found: %v; value (-want +got):\n%s", got.Found, diff)
			}
		},
	}
}

func (s sample) after(revision segue.Revision, key string, version int) sample {
	s.before = ownership.Note{Revision: revision, Key: key, Version: version}

	return s
}

func answersSample() notes.AnswersResult {
	report := admin.Answers{
		Verdict: admin.AnswersFail, Summary: `account.remind differs in timers[].after for 5 processes, such as "0"`,
		Differences: []admin.Difference{
			{Handler: "account.remind", Field: "timers[].after", Status: admin.DifferenceUnexpected, Processes: 5, Keys: []string{"0", "1", "2"}},
		},
		NotCompared: []admin.NotCompared{{Handler: "account.reminder", Reason: "the owner has sampled no message of up to 16 KiB", Processes: 5}},
	}

	for _, handler := range []string{"deposit", "interest", "open", "remind", "statement", "transfer", "withdraw"} {
		report.Compared = append(report.Compared, admin.ComparedHandler{Handler: "account." + handler, Processes: 5})
	}

	return notes.AnswersResult{Request: "auto/1/replicas=1/stage-ms=60000/1.1.0", Report: report, Withheld: []string{"account"}}
}

func operatorSample() sample {
	const text = `actor="api" addr=10.0.0.1:32775 outcome=ok reason="wrong prices" revision=1`

	return sample{
		golden: "operator", spec: "operator.{operation}",
		write: func(t *testing.T, log notes.Log) {
			t.Helper()

			if _, err := log.Propose(t.Context(), notes.Operator.Announce("abort_rollout", text)); err != nil {
				t.Fatal(err)
			}
		},
		read: func(t *testing.T, _ *ownership.Table, c ownership.RolloutAdvance) {
			t.Helper()

			if operation, got, ok := notes.Operator.Read(c); !ok || operation != "abort_rollout" || got != text {
				t.Errorf("Read() = %q, %q, %v", operation, got, ok)
			}
		},
	}
}

func samples() []sample {
	const position, replaceable, rewind = "store/position/{inc}", "store/replaceable/{inc}", "store/rewind/{inc}"

	formed := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	sender := segue.NodeID{0x85, 0xd2, 0x07, 0x1a, 0x58, 0x28, 0x45, 0x97, 0x9f, 0xca, 0x8f, 0xc3, 0xc0, 0xe0, 0x88, 0xda}
	hook := notes.Hooks.Of(1, admin.AfterRollback)

	return []sample{
		sampleOf("hook_pending", "{hook}", hook, notes.HookRun{Release: "1.1.0", Previous: "1.0.0", Target: "function", State: admin.HookPending}),
		sampleOf("hook_failed", "{hook}", hook, notes.HookRun{
			Release: "1.1.0", Previous: "1.0.0", Target: "function", State: admin.HookFailed, Attempts: 5, Node: "test_1.1.0@node3", Inc: 18,
			Started: 946684801220, Ended: 946684816220, Error: "postgres://xxxxx@db/app\nis down",
		}).after(1, "after_rollback", 6),
		sampleOf("automatic", "automatic/{start}", notes.Automatic.Of(77), notes.Marker{}),
		sampleOf("releases", "releases", notes.Releases, notes.Record{Through: 2, Build: "1.0.0", Verdicts: []notes.Verdict{
			{Release: "1.1.0", Standing: admin.Rejected, Why: "rollout 2 undid it", Rollout: 2, Since: 90, Lapses: true, Interruptions: 1},
			{Release: "1.0.0", Standing: admin.Approved, Why: "an operator allowed it", Since: 95, Allowed: true},
		}}),
		sampleOf("answers", "answers", notes.Answers.Of(1), answersSample()),
		sampleOf("first_stage", "first-stage", notes.FirstStage.Of(1), notes.ChosenShards{Request: "r", Shards: []segue.ShardID{7}, Canary: []string{"tenant/test"}}),
		sampleOf("order", "order", notes.Order.Of(1), notes.Ordering{
			Request: "r", Adds: true, Removes: true, Order: &admin.Order{First: admin.ShardsFirst, Reason: "why"},
			Stages: []notes.Stage{{Shards: 50}, {Shards: 100, Clients: 50}, {Shards: 100, Clients: 100}}, Added: 1,
		}),
		sampleOf("needed", "needed", notes.Needed.Of(1), []segue.ShardID{0, 5, 70}),
		sampleOf("retry", "retry", notes.Retry.Of(1), notes.Marker{}),
		sampleOf("regressions", "regressions", notes.Regressions.Of(1), []admin.Regression{{Name: "route GET /a", Failures: true, Accepted: true}}),
		sampleOf("trial", "trial", notes.Trial.Of(1), true),
		sampleOf("restarts", "restarts", notes.Restarts, map[string]notes.Restart{"game": {Revision: 3, Release: "2.0.0", From: 1, To: 2}}),
		sampleOf("unconsented", "unconsented", notes.Unconsented, map[string]notes.Waiting{"game": {Release: "2.0.0", From: 1}}),
		sampleOf("roster", "roster", notes.Roster, []string{"shop_1.0.0@node1", "shop_1.0.1@node2"}),
		sampleOf("webhook", "webhook", notes.Webhook, notes.WebhookCursor{Node: sender, Inc: 15, Done: 23, Sending: 34}).after(0, "webhook", 3),
		sampleOf("build", "build", notes.Build, notes.NewBuildID([8]byte{0x4e, 0x60, 0xc6, 0x8f, 0xfe, 0x32, 0x6d, 0xd0}, "2.0.0")).after(0, "build", 1),
		sampleOf("builds", "builds", notes.Builds, []notes.Built{
			{Release: "1.0.0+cfg.build-3f2a9c", Given: "1.0.0", Commit: "8e6fef1a0b2c", IDs: map[string]string{"linux/arm64": "5d41402abc4b"}},
		}),
		sampleOf("store", "store", notes.StoreAdopter, 6),
		sampleOf("origin_empty", "store-origin", notes.StoreOrigin, admin.StoreOrigin{Empty: true, Formed: formed}),
		sampleOf("origin_resumed", "store-origin", notes.StoreOrigin, admin.StoreOrigin{Formed: formed.Add(13 * time.Second).In(time.FixedZone("", 3600))}),
		sampleOf("token_offset", "token-offset", notes.TokenOffset, 1000),
		sampleOf("position_shared", position, notes.StorePosition.Of(14), notes.Position{Commit: 39, Shared: true}).after(0, "store/position/14", 22),
		sampleOf("position_embedded", position, notes.StorePosition.Of(17), notes.Position{Commit: 6}),
		sampleOf("rewind_all", rewind, notes.StoreRewind.Of(6), notes.Rewind{Count: 1, Shards: []segue.ShardID{0, 1, 2, 3, 4, 5, 6, 7}}),
		sampleOf("rewind_sparse", rewind, notes.StoreRewind.Of(18), notes.Rewind{Count: 3, Shards: []segue.ShardID{0, 5, 70, 259}}),
		sampleOf("replaceable", replaceable, notes.Replaceable.Of(15), true),
		sampleOf("replaceable_withdrawn", replaceable, notes.Replaceable.Of(15), false).after(0, "store/replaceable/15", 1),
		sampleOf("replaceable_again", replaceable, notes.Replaceable.Of(15), true).after(0, "store/replaceable/15", 2),
		sampleOf("reserving", "reserving/{inc}", notes.Reserving.Of(15), true),
		sampleOf("restoring", "restoring/{inc}", notes.Restoring.Of(15), true),
		sampleOf("resumed", "resumed/{inc}", notes.Resumed.Of(15), notes.Resumption{3: {Epoch: 9, Writes: 2}, 70: {Epoch: 300, Writes: 1}}),
		sampleOf("unserved", "unserved/{inc}", notes.Unserved.Of(15), notes.Marker{}),
		sampleOf("overdue", "overdue/{inc}", notes.Overdue.Of(15), true),
		sampleOf("backups", "backups", notes.Backups, notes.BackupOutcome{Rollout: 3, To: "1.1.0", At: 1700000000000, Failure: "no room"}),
		sampleOf("ephemeral", "ephemeral/{inc}", notes.Ephemeral.Of(15), notes.Marker{}),
		sampleOf("failover", "failover/{inc}", notes.Failover.Of(15), notes.FailoverTimes{Setting: 2 * time.Second, Wait: 5 * time.Second}),
		operatorSample(),
	}
}

// entry returns the Raft entry that the write proposes.
func (s sample) entry(t *testing.T) []byte {
	t.Helper()

	table := notestest.NewTable()
	table.Apply(table.Index+1, s.before.Command())

	log := notestest.NewLog(table)
	s.write(t, log)

	if len(log.Proposed) != 1 {
		t.Fatalf("proposed %+v, want one command", log.Proposed)
	}

	entry, err := ownership.Encode(log.Proposed[0], 1, 1)
	if err != nil {
		t.Fatal(err)
	}

	return entry
}

func command(t *testing.T, entry []byte) ownership.RolloutAdvance {
	t.Helper()

	_, cmd, err := ownership.Decode(entry)

	c, ok := cmd.(ownership.RolloutAdvance)
	if err != nil || !ok {
		t.Fatalf("Decode() = %+v, %v", cmd, err)
	}

	return c
}

func TestGoldenNotes(t *testing.T) {
	t.Parallel()

	for _, s := range samples() {
		t.Run(s.golden, func(t *testing.T) {
			t.Parallel()

			entry := s.entry(t)
			wiretest.Golden(t, s.golden, entry)

			// The entry is that of the golden file, so this reads what the released version wrote.
			c, table := command(t, entry), notestest.NewTable()
			if result := table.Apply(table.Index+1, c); result.Err() == nil {
				t.Error("the command was not refused")
			}

			s.read(t, table, c)
		})
	}
}
