package client_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"

	"github.com/segue-cluster/segue/client"
	"github.com/segue-cluster/segue/node"
)

func Example() {
	service, stop := startNode(accountsV1()...)
	defer stop()

	c, err := client.New(client.Config{Gateways: []string{service.Addrs().Gateway}, Errors: declared})
	if err != nil {
		panic(err)
	}
	defer c.Close()

	ctx := context.Background()
	deposit := client.Method[amount, amount]{Kind: "account", Name: "deposit"}

	for range 2 { // the repeated ID takes effect once
		fmt.Println(deposit.CallOnce(ctx, c, "payment-17", "42", amount{Cents: 50}))
	}

	_, err = deposit.Call(ctx, c, "42", amount{})
	fmt.Println(errors.Is(err, errZero))
	// Output:
	// {50} <nil>
	// {50} <nil>
	// true
}

// startNode runs a one-node cluster on loopback.
func startNode(kinds ...node.Kind) (*node.Node, func()) {
	cfg := node.Config{
		App: "shop", Release: "1.0.0", Bind: "127.0.0.1:0", Gateway: "127.0.0.1:0", Cookie: rand.Text(), Shards: 8, Kinds: kinds, Volatile: true,
	}

	n, err := node.New(cfg)
	if err != nil {
		panic(err)
	}

	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error)

	go func() { done <- n.Run(ctx) }()

	return n, func() { cancel(); <-done }
}
