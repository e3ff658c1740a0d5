package node_test

import (
	"errors"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/testkit/testcluster"
	"github.com/segue-cluster/segue/node"
)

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

func TestShrinkingWindowIsReported(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newNodes(t, node.Config{Kinds: []node.Kind{walletKind(node.WithLimits(handoff.Limits{Once: 1, OnceIDs: 1}))}}).Node(0)

		for i := range 300 {
			if _, err := node.CallOnce[struct{}](t.Context(), n.Node, strconv.Itoa(i), "wallet/a", spend{}); err != nil {
				t.Fatal(err)
			}
		}

		const want = "\nsegue_request_ids_evicted_total 256\n"
		if _, text := n.Probe(t.Context(), "/metrics"); !strings.Contains(text, want) {
			t.Errorf("the metrics lack %q", want)
		}
	})
}
