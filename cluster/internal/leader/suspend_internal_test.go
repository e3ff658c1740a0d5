package leader

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/lease"
	"github.com/segue-cluster/segue/cluster/internal/liveness"
	"github.com/segue-cluster/segue/cluster/internal/local"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A node that was suspended during a partition may become the leader afterwards, and must then resume itself.
func TestLeaderResumesItself(t *testing.T) {
	m := ownership.Member{Node: segue.NodeID{1}, Inc: 7, Hosting: true, Suspended: true}
	table := ownership.New()
	table.Level, table.Members[m.Node] = ownership.LevelSuspend, m

	l := &liveness.Leases{Grantor: lease.NewGrantor(5 * time.Second), Now: func() int64 { return 1 }}
	l.Lead(l.Now())

	w := &work{Subsystem: &Subsystem{local: &local.Node{ID: m.Node}, live: &liveness.Subsystem{Leases: l}}}
	if got := w.suspend(table); len(got) != 0 {
		t.Errorf("suspend() before the leader asks itself for a lease = %v, want nothing", got)
	}

	if err := l.Grant(&m, l.Now()); !errors.Is(err, segue.ErrRetry) {
		t.Errorf("Grant() to a suspended node = %v, want %v", err, segue.ErrRetry)
	}

	if got, want := w.suspend(table), (ownership.Resume{Node: m.Node, Inc: m.Inc}); !slices.Contains(got, ownership.Command(want)) {
		t.Errorf("suspend() = %v, want %v", got, want)
	}
}
