package crashlog_test

import (
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
	"github.com/segue-cluster/segue/node/internal/core/crashlog"
)

func TestGolden(t *testing.T) {
	t.Parallel()

	wiretest.Message(t, "toll", &crashlog.History{Had: []handoff.Peer{{Node: segue.NodeID{1}, Inc: 2}}, Died: []string{"node a"}})
}

func TestCrashHistoryOfALaterVersion(t *testing.T) {
	t.Parallel()

	note := []byte("\x82\xa1d\x91\xa1a\xa1z\x01") // {"d": ["a"], "z": 1}
	if got := crashlog.Decode(note); len(got.Died) != 1 || got.Died[0] != "a" {
		t.Errorf("the history lists %q as dead, want a", got.Died)
	}
}
