package bench

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync/atomic"

	"github.com/segue-cluster/segue/internal/testkit/fleet"
)

// A customer calls carts over HTTP, through the gateways of the nodes that a load balancer would choose.
type customer struct {
	http        *http.Client
	carts, size int
	through     atomic.Pointer[[]*process]
}

func newCustomer(count, size int, through []*process) *customer {
	c := &customer{
		http:  &http.Client{Timeout: callTimeout, Transport: &http.Transport{MaxIdleConnsPerHost: clientWorkers}},
		carts: count, size: size,
	}
	c.through.Store(&through)

	return c
}

// callCart sends a message to a cart through a random node.
func callCart[R, M any](ctx context.Context, c *customer, cart int, handler string, message M) (reply R, _ error) {
	body, err := json.Marshal(message)
	if err != nil {
		return reply, err
	}

	nodes := *c.through.Load()
	url := fmt.Sprintf("http://%s/v1/call/%s/%s", nodes[rand.IntN(len(nodes))].addrs.Gateway, addressIn(carts, cart), handler)

	response, err := fleet.Post(ctx, c.http, url, string(body))
	if err != nil {
		return reply, err
	}

	return reply, json.Unmarshal(response.Body, &reply)
}

// fill creates all carts.
func (c *customer) fill(ctx context.Context) error {
	return each(ctx, DefaultRemote, c.carts, func(ctx context.Context, i int) error {
		_, err := callCart[struct{}](ctx, c, i, "fill", fill{Number: int64(i), Size: int64(c.size)})

		return err
	})
}

// write increments a counter in a random cart.
func (c *customer) write(ctx context.Context) error {
	_, err := callCart[total](ctx, c, rand.IntN(c.carts), "add", add{By: 1})

	return err
}

// verify compares a sample of the converted carts with those created.
func (c *customer) verify(ctx context.Context) error {
	return each(ctx, DefaultRemote, min(c.carts, verified), func(ctx context.Context, i int) error {
		created := newCart(int64(i), c.size)
		want := created.receipt()

		got, err := callCart[receipt](ctx, c, i, "receipt", inspect{})
		if err == nil && got != want {
			err = fmt.Errorf("cart %d replied %+v after the deploy, want %+v", i, got, want)
		}

		return err
	})
}
