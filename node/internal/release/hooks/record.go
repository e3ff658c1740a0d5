package hooks

import (
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
	"github.com/segue-cluster/segue/internal/text/releasename"
)

// order lists the hooks in the order in which they run.
func order() [3]admin.Hook {
	return [...]admin.Hook{admin.BeforeMove, admin.AfterFinalize, admin.AfterRollback}
}

// A record is the state of one hook of one rollout. It keeps the note from which it was read, so that a write can
// be a compare-and-swap.
type record struct {
	notes.HookRun

	revision segue.Revision
	hook     admin.Hook
	stored   notes.Note[notes.HookRun]
}

// readRecord returns a stored record. If there is none, it reports false and returns an empty
// record that can be written.
func readRecord(t *ownership.Table, revision segue.Revision, hook admin.Hook) (record, bool) {
	n := notes.Hooks.Of(revision, hook).Read(t)

	return record{HookRun: n.Value, revision: revision, hook: hook, stored: n}, n.Found
}

func (r *record) open() bool { return r.State == admin.HookPending || r.State == admin.HookRunning }

// key is the idempotency key. The cluster ID keeps it unique when a new cluster reuses revisions.
func (r *record) key(t *ownership.Table) string {
	return fmt.Sprintf("%x-%d-%s-%s", t.ID[:6], r.revision, r.Release, r.hook)
}

func (r *record) call(t *ownership.Table) admin.HookCall {
	return admin.HookCall{
		Hook: r.hook, Key: r.key(t), Attempt: r.Attempts + 1, Cluster: t.Cluster, Revision: r.revision,
		Release: releasename.Version(r.Release), Previous: releasename.Version(r.Previous),
	}
}

func (r *record) result(t *ownership.Table) admin.HookResult {
	return admin.HookResult{
		Hook: r.hook, State: r.State, Target: r.Target, Key: r.key(t), Node: r.Node, Attempts: r.Attempts,
		Started: timeOf(r.Started), Ended: timeOf(r.Ended), Message: r.Error,
	}
}

func timeOf(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}

	return time.UnixMilli(ms)
}
