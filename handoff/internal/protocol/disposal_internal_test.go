package protocol

import (
	"testing"

	"github.com/segue-cluster/segue/internal/shard/disposal"
	"github.com/segue-cluster/segue/internal/shard/view"
)

func TestDroppedShardIsSurrenderedWithEvidence(t *testing.T) {
	self, partner := view.Peer{Inc: 1}, view.Peer{Inc: 2}
	third := view.Peer{Inc: 3}

	for name, c := range map[string]struct {
		role Role
		next view.View
		want bool
	}{
		"mirror of a live owner":      {Mirroring, view.View{Owner: partner}, true},
		"mirror of a fenced owner":    {Mirroring, view.View{Owner: partner, OwnerFenced: true}, false},
		"mirror of a lost shard":      {Mirroring, view.View{Owner: third, Lost: 1}, false},
		"mirror of an accepted loss":  {Mirroring, view.View{Owner: third, Accepted: 9}, false},
		"owner whose mirror succeeds": {Owner, view.View{Owner: partner}, true},
		"owner that is passed over":   {Owner, view.View{Owner: third}, false},
	} {
		var proofs []disposal.Proof

		r := NewReplica(ReplicaConfig{Self: self, Surrender: func(r *Replica, e disposal.Evidence) disposal.Proof {
			if r.Count() != 1 {
				t.Errorf("%s: the process was dropped before it could be saved", name)
			}

			proofs = append(proofs, disposal.Judge(e))

			return proofs[0]
		}})
		r.role, r.session.ID = c.role, 1
		r.put(&process{addr: donor, mode: c.role.mode(), exists: true})

		r.view = view.View{Owner: partner, Mirror: self, MirrorSession: 1}
		if c.role == Owner {
			r.view.Owner, r.view.Mirror = self, partner
		}

		r.Applied(c.next, Moment{}, new(Effects))

		if len(proofs) != 1 || proofs[0].Valid() != c.want {
			t.Errorf("%s: the proofs are %+v, want one whose validity is %t", name, proofs, c.want)
		}
	}
}

// The former owner deletes its copy unless the log has a loss that is later than that copy.
func TestHeirWithoutACopyReportsDespiteAnEarlierLoss(t *testing.T) {
	t.Parallel()

	self, source := view.Peer{Inc: 1}, view.Peer{Inc: 2}

	for lost, want := range map[uint64]bool{3: true, 5: false} { // 5: the leader has recorded this loss too
		r := NewReplica(ReplicaConfig{Self: self})
		r.ConfirmLosses()

		r.view = view.View{Owner: source, Lossy: true, Unaccepted: true, Lost: 3, Session: view.Session{ID: 1, From: source, To: self}}
		r.Applied(view.View{Owner: self, Epoch: 9, Lossy: true, Unaccepted: true, Lost: lost}, Moment{}, new(Effects))

		if _, reported := r.Unrecorded(); reported != want || r.Opened() == want {
			t.Errorf("with %d lost processes in the log: reported %t, opened %t, want a report: %t", lost, reported, r.Opened(), want)
		}
	}
}

func TestOnlyAnOwnersCopyIsLaterThanItsLoss(t *testing.T) {
	t.Parallel()

	self, partner := view.Peer{Inc: 1}, view.Peer{Inc: 2}

	for name, c := range map[string]struct {
		role           Role
		differs        bool
		accepted, want uint64
	}{
		"owner":                 {role: Owner, want: 30},
		"mirror":                {role: Mirroring, want: 10},
		"mirror, loss accepted": {role: Mirroring, accepted: 20, want: 20},
		"mirror that differs":   {role: Mirroring, differs: true, accepted: 5, want: 5},
	} {
		r := NewReplica(ReplicaConfig{Self: self})
		v := view.View{Index: 10, Owner: partner, Mirror: self, MirrorSession: 1}
		r.Applied(v, Moment{}, new(Effects))
		r.role, r.session.ID = c.role, 1
		r.compared.differs = c.differs

		if c.role == Owner {
			v.Owner = self
			v.Mirror, v.MirrorSession = view.Peer{}, 0
		}

		v.Index = 30
		v.Unaccepted, v.Accepted = true, c.accepted
		r.Applied(v, Moment{}, new(Effects))

		if got := r.KeptCoverage().Index; got != c.want {
			t.Errorf("%s: the copy states index %d, want %d", name, got, c.want)
		}
	}
}
