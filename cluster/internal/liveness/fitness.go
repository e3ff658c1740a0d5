package liveness

import (
	"sync"
	"time"

	"github.com/segue-cluster/segue/internal/cluster/fitness"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// maxSuspects limits the inquiries that wait for the sampler.
const maxSuspects = 64

// verdicts holds this node's judge of fitness.
type verdicts struct {
	suspects chan ownership.Member

	mu    sync.Mutex // guards the field below; taken after the lock of the table
	judge *fitness.Judge
}

// Judge calls f with this node's judge, and with the table that its methods need. It must not be called within [local.Node.Table].
func (s *Subsystem) Judge(f func(j *fitness.Judge, t *ownership.Table)) {
	s.local.Machine.View(func(t *ownership.Table) {
		s.verdicts.mu.Lock()
		defer s.verdicts.mu.Unlock()

		f(s.verdicts.judge, s.local.Located(t).WithProfiles(s.Restricted()))
	})
}

// Suspects delivers the silent members about which this node, as the leader, needs hearings for [fitness.Judge.Heard].
func (s *Subsystem) Suspects() <-chan ownership.Member { return s.verdicts.suspects }

// Doubts reports whether the suspension of a member should wait for a witness. It may be called within [local.Node.Table].
func (s *Subsystem) Doubts(m *ownership.Member) bool {
	overdue := s.Leases.Overdue(m, s.Leases.Now())

	s.verdicts.mu.Lock()
	doubts, ask := s.verdicts.judge.Doubts(m, overdue, time.Now())
	s.verdicts.mu.Unlock()

	if ask {
		select {
		case s.verdicts.suspects <- *m:
		default: // the judge asks again
		}
	}

	return doubts && len(s.local.VoterIDs()) > 1 // the cluster does not outlive a sole voter, so nothing is gained by doubting it
}
