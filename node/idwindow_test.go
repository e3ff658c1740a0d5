package node_test

import (
	"errors"
	"net/http"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguetest"
)

func succeeds(tb testing.TB, err error) {
	tb.Helper()

	if err != nil {
		tb.Errorf("the error is %v, want none", err)
	}
}

func TestRetryOnABusyProcess(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const writes = 7000

		kinds := []node.Kind{counterKind()}
		c := newNodes(t, node.Config{Shards: 4, Kinds: kinds}, node.Config{Release: "1.0.1", Kinds: kinds})
		ctx, n := t.Context(), c.Node(0)

		for i := range writes {
			if _, err := node.CallOnce[sum](ctx, n.Node, strconv.Itoa(i), counterOf(0), add{By: 1}); err != nil {
				t.Fatal(err)
			}
		}

		for _, release := range []string{"1.0.1", "1.0.0"} {
			c.rollOut(n, release)

			for i := 0; i < writes-1024; i += 97 {
				if _, err := node.CallOnce[sum](ctx, n.Node, strconv.Itoa(i), counterOf(0), add{By: 1}); !errors.Is(err, segue.ErrTooLarge) {
					t.Fatalf("retry of request %d at %s = %v, want a forgotten reply", i, release, err)
				}
			}
		}

		wantSum(t, n, counterOf(0), writes)
	})
}

// A shard moves to its mirror without a record, so the pairing has to bring the IDs.
func TestNewMirrorGetsRequestIDs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const writes = 1000

		cfg := node.Config{Shards: 1, Kinds: []node.Kind{walletKind(node.Mirrors(1), node.WithLimits(handoff.Limits{Once: 1}))}}
		c := newNodes(t, cfg)
		ctx, owner := t.Context(), c.Node(0)
		pay := func(n *testcluster.Node) {
			for i := range writes {
				if _, err := node.CallOnce[struct{}](ctx, n.Node, strconv.Itoa(i), "wallet/a", paid{Cents: 1}); err != nil {
					t.Fatal(err)
				}
			}
		}

		pay(owner)

		mirror := c.Start(cfg)
		c.awaitPage(owner, "/metrics", http.StatusOK, "\nsegue_shards_mirrored 1\n")

		c.MustStop(owner)

		pay(mirror)

		if got := cents(t, mirror, "wallet/a"); got != writes {
			t.Errorf("%d payments took effect, want %d", got, writes)
		}
	})
}

func TestTooManyRequestIDsAreRefused(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newNodes(t, node.Config{Kinds: []node.Kind{depositKind(node.WithLimits(handoff.Limits{Once: 1, OnceIDs: 10}))}}).Node(0)
		pay := func(id int) error {
			_, err := node.CallOnce[struct{}](t.Context(), n.Node, strconv.Itoa(id), "counter/a", silentDeposit{By: 1})

			return err
		}

		for id := range 6 {
			succeeds(t, pay(id))
		}

		fails(t, pay(6), segue.ErrBusy, "OnceIDs")
		succeeds(t, pay(0))
		time.Sleep(3 * time.Minute) // simulated: the process has room for an ID again
		succeeds(t, pay(6))
		wantSum(t, n, "counter/a", 7)
	})
}

func TestLateRetriesDoNotRunAgain(t *testing.T) {
	t.Parallel()

	for name, passivateAfter := range map[string]time.Duration{"in memory": 0, "passive": 5 * time.Second} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				const writes = 100

				c := seguetest.New(t)
				cfg := node.Config{Release: "1.0.0", Shards: 1, Kinds: []node.Kind{depositKind()}, PassivateAfter: passivateAfter}
				n := c.Start(cfg)
				pay := func(id, by int) (int64, error) {
					slip, err := node.CallOnce[depositSlip](t.Context(), n.Node, strconv.Itoa(id), "counter/a", deposit{By: by})

					return slip.N, err
				}
				payAll := func() {
					for id := range writes {
						if got, err := pay(id, 1); err != nil || got != int64(id+1) {
							t.Fatalf("request %d = %d, %v, want %d", id, got, err, id+1)
						}
					}
				}

				payAll()
				c.Advance(9 * time.Minute)
				payAll()
				c.Advance(handoff.IDRetention + time.Minute)

				if passivateAfter > 0 { // keep the process in memory until a sweep finds that its fetched table has aged
					for range 35 {
						_, _ = pay(writes-1, 1)
						_, _ = node.Call[depositSlip](t.Context(), n.Node, "counter/a", deposit{})

						c.Advance(time.Second)
					}
				}

				former := n
				n = c.Start(cfg)
				succeeds(t, c.Stop(former))

				_, err := pay(writes-1, 1)
				fails(t, err, segue.ErrApplied)

				_, err = pay(writes-1, 2)
				fails(t, err, segue.ErrBadRequest, "different content")

				if got, err := pay(writes, 1); err != nil || got != writes+1 {
					t.Errorf("a new request = %d, %v, want %d", got, err, writes+1)
				}
			})
		})
	}
}
