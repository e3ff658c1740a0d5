package cluster

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/cluster/internal/request"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
)

// A node that was suspended during a partition may become the leader afterwards, and must then resume itself.
func TestLeaderResumesItself(t *testing.T) {
	m := ownership.Member{Node: segue.NodeID{1}, Inc: 7, Hosting: true, Suspended: true}
	table := ownership.New()
	table.Level, table.Members[m.Node] = ownership.LevelSuspend, m

	l := newLeases(&Config{Clock: func() int64 { return 1 }, Lease: 5 * time.Second},
		func(context.Context) error { return nil }, func(f func(*ownership.Table)) { f(table) }, nil)
	l.lead(nil)

	w := &work{c: &Cluster{id: m.Node, leases: l}}
	if got := w.suspend(table); len(got) != 0 {
		t.Errorf("suspend() before the leader asks itself for a lease = %v, want nothing", got)
	}

	if _, err := l.renew(t.Context(), m.Node, &request.RenewBody{Node: m.Node, Inc: m.Inc}); !errors.Is(err, segue.ErrRetry) {
		t.Errorf("renew() of a suspended node = %v, want %v", err, segue.ErrRetry)
	}

	if got, want := w.suspend(table), (ownership.Resume{Node: m.Node, Inc: m.Inc}); !slices.Contains(got, ownership.Command(want)) {
		t.Errorf("suspend() = %v, want %v", got, want)
	}
}
