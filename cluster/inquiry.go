package cluster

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

// Judge calls f with this node's judge, and with the table that its methods need. It must not be called within [Cluster.Table].
func (c *Cluster) Judge(f func(j *fitness.Judge, t *ownership.Table)) {
	c.machine.View(func(t *ownership.Table) {
		c.verdicts.mu.Lock()
		defer c.verdicts.mu.Unlock()

		f(c.verdicts.judge, c.Located(t))
	})
}

// Suspects delivers the silent members about which this node, as the leader, needs hearings for [fitness.Judge.Heard].
func (c *Cluster) Suspects() <-chan ownership.Member { return c.verdicts.suspects }

// doubts reports whether the suspension of a member should wait for a witness. It may be called within [Cluster.Table].
func (c *Cluster) doubts(m *ownership.Member) bool {
	overdue := c.leases.Overdue(m, c.leases.now())

	c.verdicts.mu.Lock()
	doubts, ask := c.verdicts.judge.Doubts(m, overdue, time.Now())
	c.verdicts.mu.Unlock()

	if ask {
		select {
		case c.verdicts.suspects <- *m:
		default: // the judge asks again
		}
	}

	return doubts && len(voterIDs(c.raft)) > 1 // the cluster does not outlive a sole voter, so nothing is gained by doubting it
}
