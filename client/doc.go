// Package client calls processes through the HTTP gateway, from programs outside the cluster.
// Its third-party dependencies are golang.org/x/sys, google.golang.org/protobuf, and
// github.com/vmihailenco/msgpack/v5 with its tagparser.
//
//	var placeBid = client.Method[Bid, Receipt]{Kind: "auction", Name: "bid"}
//
//	c, err := client.New(client.Config{Gateways: []string{"shop-1:8080", "shop-2:8080"}})
//	receipt, err := placeBid.Call(ctx, c, "lot-7", Bid{Cents: 500})
//
// A program that imports the service's code need not declare a [Method]: it can get one from the message's handle,
// which node.Declare returns.
//
// Every call has a request ID, so it takes effect at most once although the client retries it
// and fails over between gateways. If a failed call may have taken effect without its handler
// reporting the failure, the error matches [segue.ErrOutcomeUnknown].
package client
