//go:build scenarios

package service_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue/store"
	"github.com/segue-cluster/segue/store/memstore"
)

func TestOutageOfASharedStoreLeavesServingNodesReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, true)
		n := s.start(release("1.0.0"))
		add(t, n, "k", 1)

		s.database.Inject(memstore.Faults{Read: store.ErrUnavailable, Write: store.ErrUnavailable})
		s.Advance(10 * time.Second)

		if reason := probe(t, n, "/readyz"); reason != "" {
			t.Errorf("a serving node is unready: %s", reason)
		}

		expect(t, n, "k", "get", 1)
		wantUnready(s, s.Launch(on(t, s.database, "late", release("1.0.0"))), "storage")
	})
}
