package seguemap_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguemap"
)

type Cart struct{ Items []string }

var cartMap = seguemap.MustDefine[Cart]("carts", 1)

func Example() {
	n, stop := startNode(cartMap.Kind())
	defer stop()

	ctx, carts := context.Background(), cartMap.Open(n)

	for _, item := range []string{"tea", "milk"} {
		_, err := carts.Update(ctx, "user-42", func(c *Cart, _ bool) error {
			c.Items = append(c.Items, item)

			return nil
		}, seguemap.TTL(time.Hour))
		if err != nil {
			panic(err)
		}
	}

	fmt.Println(carts.Get(ctx, "user-42"))
	// Output: {[tea milk]} true <nil>
}

// startNode runs a one-node cluster on loopback.
func startNode(kinds ...node.Kind) (*node.Node, func()) {
	cfg := node.Config{App: "shop", Release: "1.0.0", Bind: "127.0.0.1:0", Cookie: rand.Text(), Shards: 8, Kinds: kinds, Volatile: true}

	n, err := node.New(cfg)
	if err != nil {
		panic(err)
	}

	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)

	go func() { done <- n.Run(ctx) }()

	return n, func() { cancel(); <-done }
}
