package builds_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/builds"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/shard/notes/notestest"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
)

func claim(version, platform, id, commit string) builds.Claim {
	return builds.Claim{Build: builds.Build{ID: id, Platform: platform, Commit: commit}, Given: version, Release: version}
}

// record resolves a claim as a leader does.
func record(t *testing.T, table *ownership.Table, c builds.Claim) string {
	t.Helper()

	release, list := builds.View{Table: table, Now: time.Unix(1e9, 0)}.Resolve(c)
	if err := notes.Builds.Set(t.Context(), notestest.NewLog(table), list); err != nil {
		t.Fatal(err)
	}

	return release
}

func TestResolve(t *testing.T) {
	t.Parallel()

	table := notestest.NewTable()
	rebuilt, other := claim("1.0.0", "amd64", "c", "one"), claim("1.0.0", "riscv64", "e", "two")

	for _, step := range []struct {
		claim builds.Claim
		want  string
	}{
		{claim("1.0.0", "amd64", "a", "one"), "1.0.0"},
		{claim("1.0.0", "arm64", "b", "one"), "1.0.0"},
		{rebuilt, rebuilt.Rebuilt()},
		{claim("1.0.0", "arm64", "d", "one"), rebuilt.Rebuilt()},
		{other, other.Rebuilt()},
		{claim("1.0.0", "arm64", "b", "one"), "1.0.0"},
		{claim("1.1.0", "amd64", "a", "one"), "1.1.0"},
	} {
		if got := record(t, table, step.claim); got != step.want {
			t.Errorf("%+v is release %s, want %s", step.claim, got, step.want)
		}
	}
}

func TestHostsKeepTheirName(t *testing.T) {
	t.Parallel()

	table := notestest.NewTable()
	running, unlisted := claim("1.0.0", "amd64", "a", ""), claim("0.9.0", "amd64", "a", "")

	record(t, table, running)

	table.Members[segue.NodeID{1}] = ownership.Member{Release: "1.0.0", Hosting: true, Fenced: true}
	table.Members[segue.NodeID{2}] = ownership.Member{Release: "0.9.0", Hosting: true}

	for i := range 200 { // more than the note holds
		record(t, table, claim(fmt.Sprint("2.0.", i), "amd64", "b", ""))
	}

	if kept, taken := record(t, table, running), record(t, table, unlisted); kept != "1.0.0" || taken != unlisted.Rebuilt() {
		t.Errorf("the releases are %s and %s, want 1.0.0 and %s", kept, taken, unlisted.Rebuilt())
	}
}

// A build that got the name of a former release would count as an undo, which has no gates.
func TestFormerNamesAreNotReused(t *testing.T) {
	t.Parallel()

	table := notestest.NewTable()
	table.Rollouts = []ownership.Rollout{{From: "1.0.0", To: "1.1.0"}}

	renamed := claim("1.2.0", "amd64", "a", "")
	renamed.Release = renamed.Rebuilt()
	record(t, table, renamed)

	for _, c := range []builds.Claim{claim("1.0.0", "amd64", "b", ""), claim("1.2.0", "amd64", "b", "")} {
		if got := record(t, table, c); got != c.Rebuilt() {
			t.Errorf("%+v is release %s, want %s", c, got, c.Rebuilt())
		}
	}
}

func TestWireFormat(t *testing.T) {
	t.Parallel()

	wiretest.Message(t, "claim", new(claim("1.0.0", "linux/amd64", "5d41402abc4b", "8e6fef1a0b2c")))
}
