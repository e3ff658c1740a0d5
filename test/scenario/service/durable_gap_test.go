//go:build scenarios

package service_test

import (
	"bytes"
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
	"github.com/segue-cluster/segue/store"
)

// In these tests a node uses a rewound store before it has noticed the rewind.

// leaveGap rewinds the shelf to its first two writes, and then appends its fourth to the stored chain.
func leaveGap(s *site, n *seguetest.Node) {
	s.t.Helper()
	tell(s.t, n, fill{0, 20})
	tell(s.t, n, fill{20, 21})

	rewind := s.database.Backup()

	tell(s.t, n, fill{21, 22})
	rewind()
	tell(s.t, n, fill{22, 23})
}

func shelfRelease() node.Config {
	cfg := release("1.0.0")
	cfg.Kinds = append(cfg.Kinds, shelfKind())

	return cfg
}

func TestChainWithAGapKeepsItsStartAfterACrash(t *testing.T) {
	onSite(t, true, func(t *testing.T, s *site) { //nolint:thelper // the body of a test
		n := s.start(shelfRelease())
		leaveGap(s, n)

		n = s.reboot(n)
		s.wantLoss("shelf/s")
		wantInventory(t, n, inventory{Turns: 2, Boxes: 21, Count: 21})

		tell(t, n, fill{30, 31}) // closes the gap, which must not revive the update behind it
		n = s.reboot(n)
		wantInventory(t, n, inventory{Turns: 3, Boxes: 22, Count: 22})
	})
}

func TestPassiveChainWithAGapKeepsItsStart(t *testing.T) {
	for name, pause := range map[string]time.Duration{"read by a call": 0, "read by the repair": 5 * time.Second} {
		t.Run(name, func(t *testing.T) {
			onSite(t, true, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
				hidden := new(hiddenRewind)
				s.wrap = hidden.wrap

				cfg := shelfRelease()
				cfg.PassivateAfter = time.Second

				n := s.start(cfg)
				hidden.active.Store(true)
				leaveGap(s, n)
				s.Advance(5 * time.Second)
				hidden.active.Store(pause == 0)
				s.Advance(pause)

				wantInventory(t, n, inventory{Turns: 2, Boxes: 21, Count: 21})
				s.wantLoss("shelf/s")
				hidden.active.Store(false)

				tell(t, n, fill{30, 31})
				s.Advance(5 * time.Second)
				n = s.reboot(n)
				wantInventory(t, n, inventory{Turns: 3, Boxes: 22, Count: 22})
			})
		})
	}
}

// The store's state is older than the acknowledged one, so a turn must not be undone from there.
func TestPanicDoesNotReloadARewoundState(t *testing.T) {
	for name, turn := range map[string]time.Duration{"before the repair": 0, "during the repair": 3 * time.Second} {
		t.Run(name, func(t *testing.T) {
			onSite(t, true, func(t *testing.T, s *site) { //nolint:thelper // the body of a subtest
				n := s.start(release("1.0.0", action("fail", func(*node.Turn, *counter) error {
					time.Sleep(turn) // simulated time
					panic("a bug")
				})))
				add(t, n, "k", 1)

				rewind := s.database.Backup()

				add(t, n, "k", 2)
				rewind()

				if err := ask(t, n, "k", "fail"); err == nil {
					t.Fatal("a panic was acknowledged")
				}

				s.Advance(5 * time.Second)
				n = s.reboot(n)

				expect(t, n, "k", "get", 2)
				s.wantNoLosses()
			})
		})
	}
}

// hiddenRewind keeps a node from noticing a rewind while it is active, by showing it a late position.
type hiddenRewind struct {
	store.Store

	active atomic.Bool
}

func (h *hiddenRewind) wrap(_ string, opened store.Store) store.Store {
	h.Store = opened

	return h
}

func (h *hiddenRewind) Scan(ctx context.Context, shard segue.ShardID, q store.Query) (store.Page, error) {
	if !h.active.Load() || !bytes.HasPrefix(q.Prefix, []byte("w")) {
		return h.Store.Scan(ctx, shard, q)
	}

	return store.Page{Records: []store.Record{{Key: q.Prefix}, {Value: bytes.Repeat([]byte{0xff}, 8)}}}, nil
}
