package admin_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

func ExampleClient() {
	server := fakeNode() // stands for a node with --admin and an admin token
	defer server.Close()

	client, err := admin.NewClient(admin.ClientConfig{Addr: server.URL, Token: "secret"})
	if err != nil {
		panic(err)
	}
	defer client.Close()

	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	latest, err := client.Rollout(ctx, 0)
	if err != nil {
		panic(err)
	}

	fmt.Println("latest rollout:", latest.From, "to", latest.To)

	if _, err := client.Drain(ctx, "no-such-node"); errors.Is(err, segue.ErrNotFound) {
		fmt.Println("unknown member")
	}

	// Output:
	// latest rollout: 1.0.0 to 1.0.1
	// unknown member
}
