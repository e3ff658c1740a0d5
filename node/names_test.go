package node_test

import (
	"errors"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node"
)

// A release gives a kind another name. Its processes are the same by both, before they move to that
// release, there, and when they are back.
func TestAlias(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, node.Config{Kinds: []node.Kind{walletKind()}},
			node.Config{Release: "1.0.1", Kinds: []node.Kind{walletKind(node.Alias("purse"))}})
		old, next := c.Node(0), c.Node(1)

		for i, release := range []string{"1.0.0", "1.0.1", "1.0.0"} {
			if i > 0 {
				c.moveAll(next, release)
			}

			// It is one request, whatever name its retries use.
			for _, process := range [...]string{"purse/a", "wallet/a", "purse/a"} {
				if _, err := node.CallOnce[struct{}](c.ctx, next.Node, fmt.Sprint("payment ", i), process, paid{Cents: 1}); err != nil {
					t.Errorf("%s at release %s: %v", process, release, err)
				}
			}

			want := int64(i + 1)
			a, b := cents(t, old, "wallet/a"), cents(t, next, "wallet/a")

			if d := cents(t, next, "purse/a"); a != want || b != want || d != want {
				t.Errorf("at release %s the wallet has %d and %d cents, the purse %d, want %d", release, a, b, d, want)
			}

			for s, err := range node.Watch[counted](c.ctx, next.Node, "purse/a", count{}) {
				if err != nil || s.Cents != want {
					t.Errorf("who watches the purse at release %s sees %v, %v, want %d", release, s, err, want)
				}

				break
			}

			// The older release does not know the name, wherever the process is.
			if _, err := node.Call[counted](c.ctx, old.Node, "purse/a", count{}); !errors.Is(err, segue.ErrUnknownKind) {
				t.Errorf("the purse through the old node at release %s: %v, want %v", release, err, segue.ErrUnknownKind)
			}

			if status, body := send(c.ctx, t, old, "purse/a/paid", "", `{"Cents":1}`); status != http.StatusNotFound {
				t.Errorf("the purse through the old gateway at release %s: %d %s, want %d", release, status, body, http.StatusNotFound)
			}
		}
	})
}

// The other name is good wherever an address comes from outside: a handler, a gateway, an operator.
func TestAliasEverywhere(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, node.Config{Kinds: []node.Kind{walletKind(node.Alias("purse"), node.Alias("pocket"))}})
		n, operator := c.Node(0), c.Node(0).Admin()

		if _, err := node.Ask[struct{}](c.ctx, n.Node, "purse/a", "spend", spend{To: []string{"purse/b", "pocket/b", "wallet/b"}, Cents: 1}); err != nil {
			t.Fatal(err)
		}

		c.Await("the payments arrive", func() bool { return cents(t, n, "wallet/b") == 3 })

		if status, body := send(c.ctx, t, n, "pocket/b/count", "", ""); status != http.StatusOK || body != `{"Cents":3}` {
			t.Errorf("through the gateway: %d %s, want 3 cents", status, body)
		}

		b := segue.Address{Kind: "purse", Key: "b"}

		if p, err := operator.Place(c.ctx, b); err != nil || p.Process != "wallet/b" {
			t.Errorf("Place(%s) = %+v, %v, want that of wallet/b", b, p, err)
		}

		if got, err := operator.Capture(c.ctx, b); err != nil || got.Kind != "wallet" {
			t.Errorf("Capture(%s) = %+v, %v, want a wallet", b, got, err)
		}

		_, err := operator.RetryProcess(c.ctx, b.String())
		says(t, err, "wallet/b is not quarantined")

		if p, err := operator.ResetProcess(c.ctx, b.String()); err != nil || p.Process != "wallet/b" || cents(t, n, "wallet/b") != 0 {
			t.Errorf("ResetProcess(%s) = %+v, %v, and it has %d cents, want 0", b, p, err, cents(t, n, "wallet/b"))
		}
	})
}
