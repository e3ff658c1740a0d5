package history

import (
	"strings"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

// An Alert classifies an event that needs an operator's attention. Its values are part of the wire
// format and of webhook requests.
type Alert string

// The alerts.
const (
	AlertRollback      Alert = "rollback"       // a rollout has turned back, or an undo has started
	AlertRolloutFailed Alert = "rollout_failed" // a rollout can neither finish nor roll back
	AlertLoss          Alert = "loss"
	AlertHookFailed    Alert = "hook_failed"
)

// phaseAlert returns the alert for a rollout's change of phase, "" for none.
func phaseAlert(before, after *ownership.Rollout) Alert {
	switch {
	case after.Phase == ownership.Failed:
		return AlertRolloutFailed
	case after.Back() && !before.Back():
		return AlertRollback
	}

	return ""
}

// hook describes the failure of a rollout hook, a service's callback such as before_move. The hook's outcome is
// stored in a note, which c carries. The event is derived from that write, so it needs no entry of its own,
// whichever release ran the hook.
func (n *eventBuilder) hook(r Reading, c ownership.RolloutAdvance) {
	hook, key, ok := notes.Hooks.WrittenBy(c)
	if !ok {
		return
	}

	stored := key.Read(n.t)
	if run := &stored.Value; stored.Newer(r.hook) && run.State == admin.HookFailed {
		n.Rollout, n.Alert = c.Revision, AlertHookFailed
		n.say(HookFailed, "hook %s of release %s failed%s", hook, run.Release, because(strings.Join(strings.Fields(run.Error), " ")))
	}
}
