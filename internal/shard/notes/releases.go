package notes

import (
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A Record lists the standing of recent releases. Package rights reads it, and adds what has happened since it was written.
type Record struct {
	// Through is the last ended rollout that the record covers.
	Through segue.Revision `json:"through"`
	// Build is the release that the note [Build] named when the record was written.
	Build string `json:"build,omitempty"`
	// Verdicts has one entry for each release, the latest last.
	Verdicts []Verdict `json:"verdicts"`
}

// A Verdict is the standing of one release, and what decided it.
type Verdict struct {
	Release  string         `json:"release"`
	Standing admin.Standing `json:"standing"`
	Why      string         `json:"why"`
	Rollout  segue.Revision `json:"rollout,omitempty"` // 0 if no rollout decided it
	// Since is the Raft index after which a node counts as having joined later than the verdict.
	Since uint64 `json:"since"`
	// Allowed is set if an operator has waived the release's checks.
	Allowed bool `json:"allowed,omitempty"`
	// Lapses is set if the verdict does not apply to a new deployment of the release.
	Lapses bool `json:"lapses,omitempty"`
	// Interruptions counts the consecutive rollouts that ended because the release had no node left.
	Interruptions int `json:"interruptions,omitempty"`
}

// Built lists the builds that run as one release.
type Built struct {
	Release string            `json:"release"`
	Given   string            `json:"given"` // the name that their program and its settings give
	Commit  string            `json:"commit,omitempty"`
	IDs     map[string]string `json:"ids"`               // by platform; empty if the builds are unknown
	At      int64             `json:"at,omitempty"`      // of the latest new build, in Unix milliseconds
	Storage ownership.Storage `json:"storage,omitempty"` // of that build
}

// JoinedOnTrial reports whether a member with automatic rollouts joined after the bake of a rollout, in its extended trial. The
// table has no index for the end of the bake, but keeps the notes in the order in which they were written.
func JoinedOnTrial(t *ownership.Table, m *ownership.Member, revision segue.Revision) bool {
	trial := Trial.Of(revision).slot.position(t)

	return trial >= 0 && Automatic.Of(m.Start).slot.position(t) > trial
}

func (s slot) position(t *ownership.Table) int {
	return slices.IndexFunc(t.Notes, func(n ownership.Note) bool { return n.Revision == s.revision && n.Key == s.name })
}
