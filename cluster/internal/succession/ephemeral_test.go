package succession_test

import (
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/succession"
	"github.com/segue-cluster/segue/internal/shard/coverage"
	"github.com/segue-cluster/segue/internal/shard/notes"
)

func (w *world) declareEphemeral(nodes ...segue.NodeID) {
	for _, node := range nodes {
		cmds, _ := notes.Ephemeral.Of(w.inc(node)).Read(w.table).Commands(notes.Marker{})
		w.table.Apply(w.table.Index+1, cmds[0])
	}
}

// Owner and mirror have ended, and one of them returns with a copy that would wait for the other.
func TestEphemeralDirectoryIsPassedOver(t *testing.T) {
	t.Parallel()

	for name, c := range map[string]struct {
		away             succession.Member
		lasting, waited  bool
		wantAnotherServe bool
	}{
		"fenced for its silence":           {away: succession.Member{Reserved: true}, wantAnotherServe: true},
		"on a lasting disk":                {away: succession.Member{Reserved: true}, lasting: true, waited: true},
		"has just crashed":                 {away: succession.Member{Reserved: true, Crashed: true}},
		"has just stopped":                 {away: succession.Member{Checkpointed: true}},
		"stopped a while ago":              {away: succession.Member{Checkpointed: true}, waited: true, wantAnotherServe: true},
		"under a new leader":               {},
		"under a new leader, in some time": {waited: true, wantAnotherServe: true},
	} {
		for away, back := range map[segue.NodeID]segue.NodeID{owner: partner, partner: owner} {
			w := newWorld(storedPair)
			if !c.lasting {
				w.declareEphemeral(away)
			}

			w.fenceAll()
			w.back(back)
			w.waited = c.waited

			ev := w.evidence()
			ev.Members[away] = c.away
			describe(ev, back, &coverage.Standing{Doubtful: true, Lacking: true})

			if c.wantAnotherServe {
				wantTransfers(t, name, w.table, ev, w.reassign(back, 0))
			} else {
				wantTransfers(t, name, w.table, ev)
			}
		}
	}
}

func TestOnlyCopyInAnEphemeralDirectoryIsAwaited(t *testing.T) {
	t.Parallel()

	w := newWorld(storedPair)
	w.declareEphemeral(owner, partner)
	w.fenceAll()
	w.waited = true
	wantTransfers(t, "both are away", w.table, w.evidence())

	w.abandon(owner)
	wantTransfers(t, "the mirror is away", w.table, w.evidence())
}

func TestCopyThatIsBehindReplacesAnEphemeralDirectory(t *testing.T) {
	t.Parallel()

	w := newWorld(storedPair)
	w.fenceAll()
	w.waited = true

	evidence := func() *succession.Evidence {
		ev := w.evidence()
		known := ev.Members[spare]
		known.Offer.Standings = map[segue.ShardID]coverage.Standing{0: {Behind: true, Processes: processes}}
		ev.Members[spare] = known

		return ev
	}

	w.declareEphemeral(owner)
	wantTransfers(t, "the former mirror has a lasting disk", w.table, evidence())
	w.declareEphemeral(partner)
	wantTransfers(t, "the loss is not recorded yet", w.table, evidence())

	for _, report := range succession.Decide(w.table, evidence()).Notes {
		w.table.Apply(w.table.Index+1, report)
	}

	if !w.table.LossesOf(0).Unlisted {
		t.Errorf("losses = %+v; want one that refuses absent keys", w.table.Losses)
	}

	wantTransfers(t, "both are ephemeral", w.table, evidence(), w.reassign(spare, 0))
}
