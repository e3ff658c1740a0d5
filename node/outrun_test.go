//go:build scenarios

package node_test

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/node"
)

// outrun rolls out to 1.0.1 while a process of 8 MiB changes faster than it is copied, so
// many pages in each turn.
func outrun(t *testing.T, part uint64, req admin.StartRequest) admin.Rollout {
	t.Helper()

	const (
		process = "album/1"
		pages   = 2048
	)

	cfg := node.Config{Kinds: []node.Kind{albumKind()}, Shards: 1}
	next := cfg
	next.Release = "1.0.1"

	c := newNodes(t, cfg, next)
	fillAlbum(t, c.Node(0), process, pages)

	before := contentsOf(t, c.Node(0), process)

	owner := c.Node(0)
	stop := c.repeat(4, 20*latency, func(i int) {
		if _, err := node.Call[struct{}](c.ctx, owner.Node, process, fill{From: uint64(i) * part % pages, N: part, Size: 4096}); err != nil {
			t.Errorf("turn %d of %s: %v", i, process, err)
		}
	})

	req.To = "1.0.1"
	r := c.follow(c.Node(0), req)

	stop()

	if after := contentsOf(t, c.Node(1), process); after != before || r.Phase != admin.Completed {
		t.Errorf("after the rollout, which is %s: %+v, want %+v", r.Phase, after, before)
	}

	return r
}

// A process that changes faster than it is copied moves all the same, with every
// write: its turns wait for the copy.
func TestWritesOutrunTheCopy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := outrun(t, 256, admin.StartRequest{NoPacing: true}).Ledger
		if l.Moved != 1 || l.Quarantined != 0 || l.Pacing["writes_throttled"] == 0 {
			t.Errorf("the ledger is %+v, want the process moved, and its writes throttled", l)
		}

		if l.Pacing["throttled"]+l.Pacing["backed_off"]+l.Pacing["narrowed"]+l.Pacing["gave_up"] > 0 {
			t.Errorf("rules that were off applied: %v", l.Pacing)
		}
	})
}

// One that would have to pause for longer than the operator accepts stays, and is
// served.
func TestWritesOutrunTheAcceptedPause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		// Each turn changes more than fits into a chunk.
		l := outrun(t, 1024, admin.StartRequest{AcceptPauseMS: 1}).Ledger
		if l.Moved != 0 || l.Quarantined != 1 {
			t.Fatalf("the ledger is %+v, want the process quarantined", l)
		}

		says(t, errors.New(l.QuarantinedProcesses[0].Reason), "change faster than they can be sent", "the limit is 1ms")
	})
}
