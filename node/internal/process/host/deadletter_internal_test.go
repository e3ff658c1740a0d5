package host

import (
	"errors"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/wire/wiretest"
	"github.com/segue-cluster/segue/node/internal/core/crashlog"
	"github.com/segue-cluster/segue/node/internal/core/deadletter"
)

func TestRetryKeepsWhatDoesNotFitTheOutbox(t *testing.T) {
	t.Parallel()

	retry := deadletter.Edit{All: true}

	limit := 3*deadletter.Size("a/1", &handoff.Body{}) - 1

	outbox, left, err := retry.Remove([]handoff.Outgoing{{To: "a/0"}}, limit, []DeadLetter{{To: "a/1"}, {To: "a/2"}})
	if err != nil || len(outbox) != 2 || len(left) != 1 || left[0].To != "a/2" {
		t.Fatalf("retry = %d pending, %+v left, %v; want the second letter left", len(outbox), left, err)
	}

	if _, _, err := retry.Remove(outbox, limit, left); !errors.Is(err, segue.ErrMailboxFull) {
		t.Errorf("retry into a full outbox = %v, want %v", err, segue.ErrMailboxFull)
	}
}

// After the death of a message's sender, only a verdict on the receiver's node counts.
func TestSuspensionIsNoSecondCrash(t *testing.T) {
	t.Parallel()

	owner := handoff.Peer{Node: segue.NodeID{1}, Inc: 1}

	for name, tt := range map[string]struct {
		then   map[segue.NodeID]ownership.Member
		deaths int
	}{
		"resumed":   {map[segue.NodeID]ownership.Member{owner.Node: {Inc: 1}}, 1},
		"fenced":    {map[segue.NodeID]ownership.Member{owner.Node: {Inc: 1, Suspended: true, Fenced: true}}, 2},
		"restarted": {map[segue.NodeID]ownership.Member{owner.Node: {Inc: 2}}, 2},
		"removed":   {nil, 2},
	} {
		c := crashlog.Decode([]byte(crashlog.Orphaned))
		c.Suspect(owner)

		table := &ownership.Table{Members: map[segue.NodeID]ownership.Member{owner.Node: {Inc: 1, Suspended: true}}}
		before := c.Undecided(table)
		table.Members = tt.then
		after := c.Undecided(table)

		c.Update(table, handoff.Peer{})
		if !before || after || len(c.Died) != tt.deaths {
			t.Errorf("%s: undecided = %v, then %v with deaths %q; want true, then false with %d", name, before, after, c.Died, tt.deaths)
		}
	}
}

func TestGoldenOfDeadLetters(t *testing.T) {
	t.Parallel()

	d := DeadLetter{ID: handoff.ClientID{handoff.ClientOnce, 1}, At: 2, Reason: "lost", To: "a/b", Body: handoff.Body{Name: "m", Bytes: []byte{3}}}

	wiretest.Message(t, "dead-edit", &deadletter.Edit{Add: []DeadLetter{d}, IDs: []handoff.ClientID{d.ID}, All: true, Discard: true})
	wiretest.Message(t, "dead-edited", &deadletter.Edited{Changed: 1, Left: 2})
}
