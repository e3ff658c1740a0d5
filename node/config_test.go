package node_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/handoff/schema"
	"github.com/segue-cluster/segue/node"
)

// Validate names each problem, all at once, and says what to do.
func TestValidate(t *testing.T) {
	t.Parallel()

	good := func() node.Config { return local(node.Config{CookieFile: "cookie", Kinds: []node.Kind{counterKind()}}) }
	if err := good().Validate(); err != nil {
		t.Fatalf("Validate of a good configuration = %v", err)
	}

	for _, tt := range []struct {
		change func(*node.Config)
		want   string
	}{
		{func(c *node.Config) { c.App, c.Release = "", "" }, "app is required"},
		{func(c *node.Config) { c.App, c.Release = "", "" }, "release is required"},
		{func(c *node.Config) { c.Release = "1_0" }, `release "1_0" contains one of`},
		{func(c *node.Config) { c.CookieFile = "" }, "make one with: segue cookie gen FILE"},
		{func(c *node.Config) { c.Bind = "here" }, `bind "here" is not host:port`},
		{func(c *node.Config) { c.Data = "127.0.0.1:x" }, "data \"127.0.0.1:x\": the port is not a number from 0 to 65535"},
		{func(c *node.Config) { c.Ops, c.Gateway = "127.0.0.1:81", "127.0.0.1:81" }, "use different ports"},
		{func(c *node.Config) { c.Admin = "0.0.0.0:1" }, "set admin-token-file, or use 127.0.0.1 or unix:///path"},
		{func(c *node.Config) { c.Cluster = "no spaces" }, "no spaces"},
		{func(c *node.Config) { c.Join = []string{":1"} }, `join ":1" must be the host and port of another node's bind address`},
		{func(c *node.Config) { c.Join = slices.Repeat([]string{"h:1"}, 1000) }, "a few seeds are enough"},
		{func(c *node.Config) { c.Join, c.Expect = []string{"h:1"}, 1 }, "remove one of them"},
		{func(c *node.Config) { c.Expect = 4 }, "a new cluster is formed by 1, 3 or 5 nodes"},
		{func(c *node.Config) { c.Shards = 1 << 20 }, "shards 1048576: must be"},
		{func(c *node.Config) { c.CallTimeout = -time.Second }, "call-timeout -1s is not positive"},
		{func(c *node.Config) { c.DrainTimeout, c.HandoffTimeout = time.Second, time.Second }, "raise drain-timeout or lower"},
		{func(c *node.Config) { c.FailoverAfter = time.Second }, "failover-after 1s is too short to outlast an election: use at least 2s"},
		{func(c *node.Config) { c.FailoverAfter = time.Minute }, "failover-after 1m0s is longer than fence-after 30s"},
		{func(c *node.Config) { c.FenceAfter = time.Second }, "fence-after 1s is shorter than the lease of 5s: raise it"},
		{func(c *node.Config) { c.Kinds = append(c.Kinds, counterKind()) }, `kind "counter" is given twice`},
		{func(c *node.Config) { c.Kinds = append(c.Kinds, walletKind(node.Alias("counter"))) }, `kind "counter" is given twice, by its own name or as an alias`},
		{
			func(c *node.Config) {
				c.Kinds = []node.Kind{walletKind(node.Alias("purse")), counterWith(schema.MustDefine[counter]("purse", 1))}
			},
			`kind "purse" is given twice`,
		},
		{func(c *node.Config) { c.Kinds = []node.Kind{walletKind(node.Alias("my purse"))} }, `kind wallet: its alias: kind "my purse" does not match`},
		{func(c *node.Config) { c.Kinds = append(c.Kinds, node.NewKind[counter](nil)) }, "a kind has no schema"},
		{func(c *node.Config) { c.StateLock = "segue-state/1\n" }, `kind "counter" is not in state.lock: run "segue state freeze"`},
		{func(c *node.Config) { c.StateLock = "<<<<<<< HEAD\n" }, "state.lock: line 1: "},
		{
			func(c *node.Config) {
				c.Kinds = []node.Kind{node.NewKind(schema.MustDefine[counter]("x", 1), node.WithLimits(handoff.Limits{Mailbox: -1}))}
			},
			"kind x: limit Mailbox is -1, want a positive value, or 0 for the default",
		},
		{
			func(c *node.Config) {
				c.Kinds = []node.Kind{node.NewKind(schema.MustDefine[counter]("x", 1),
					node.On("m", func(*node.Turn, *cart, struct{}) (struct{}, error) { return struct{}{}, nil }))}
			},
			`kind x, message "m": its handler takes *node_test.cart, but the state type is *node_test.counter`,
		},
		{
			func(c *node.Config) {
				c.Kinds = []node.Kind{node.NewKind(schema.MustDefine[counter]("x", 1), node.Init(func(string) cart { return cart{} }))}
			},
			"kind x: its Init returns *node_test.cart, but the state type is *node_test.counter",
		},
	} {
		cfg := good()
		tt.change(&cfg)
		says(t, cfg.Validate(), tt.want)

		if _, err := node.New(cfg); err == nil {
			t.Errorf("New of what Validate refuses with %q succeeded", tt.want)
		}
	}
}

// Shortening the drain timeout requires no other setting.
func TestAShortDrain(t *testing.T) {
	t.Parallel()

	if err := local(node.Config{CookieFile: "cookie", DrainTimeout: 30 * time.Second}).Validate(); err != nil {
		t.Errorf("Validate with a drain-timeout of 30 s = %v", err)
	}
}

// The manifests of a node's kinds must fit into its introduction to peers. Otherwise the error says what to
// remove.
func TestTooManyKinds(t *testing.T) {
	t.Parallel()

	kinds := func(n int) []node.Kind {
		list := make([]node.Kind, n)
		for i := range list {
			list[i] = node.NewKind(schema.MustDefine[counter](fmt.Sprintf("kind-%d-%s", i, strings.Repeat("x", 50)), 1))
		}

		return list
	}

	// Around 100 bytes each.
	if err := local(node.Config{CookieFile: "cookie", Kinds: kinds(400)}).Validate(); err != nil {
		t.Errorf("Validate of 400 kinds = %v", err)
	}

	says(t, local(node.Config{CookieFile: "cookie", Kinds: kinds(700)}).Validate(),
		"of 700 states, messages and replies take", "the limit is 61440: remove the oldest migration steps", "has 1 versions")
}
