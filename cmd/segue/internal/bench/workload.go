package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/segue-cluster/segue/node"
	"github.com/segue-cluster/segue/seguemap"
)

// A workload selects the Segue feature that the carts use. Carts are the benchmark's sample processes; see
// cart.go. All nodes of a cluster have the same workload.
type workload string

const (
	plainCarts    workload = "plain"
	mapCarts      workload = "map"    // they are entries of a seguemap, with a TTL
	mirroredCarts workload = "mirror" // the kinds "cart" and "record" are mirrored
	gatedCarts    workload = "gated"  // both releases answer alike, so that the gates of a rollout pass
)

// distant is the TTL of entries: none expires during a measurement.
const distant = time.Hour

// kinds returns the kinds that a release hosts.
func (w workload) kinds(release string) []node.Kind {
	var options []node.KindOption
	if w == mirroredCarts {
		options = append(options, node.Mirrors(1))
	}

	cart := cartKind(release, w, options)
	if w == mapCarts {
		cart = cartMap().Kind()
	}

	return []node.Kind{recordKind(options...), cart, recordKindNamed(nonBlocking, node.NonBlocking())}
}

func cartMap() *seguemap.Definition[cartV1] { return seguemap.MustDefine[cartV1](carts, 1) }

// A shopper is a client that creates, writes and reads carts. It calls through a node whose release has schema
// version 1 of the cart.
type shopper struct {
	node    *node.Node
	entries *seguemap.Map[cartV1] // nil unless the carts are in a map
	carts   int
	size    int
}

func (c *nodes) shopper(count, size int) *shopper {
	s := &shopper{node: c.all[0].Node, carts: count, size: size}
	if c.workload == mapCarts {
		s.entries = cartMap().Open(s.node)
	}

	return s
}

// fill creates all carts.
func (s *shopper) fill(ctx context.Context) error {
	err := each(ctx, DefaultRemote, s.carts, func(ctx context.Context, i int) error {
		if s.entries != nil {
			return s.entries.Put(ctx, strconv.Itoa(i), newCart(int64(i), s.size), seguemap.TTL(distant))
		}

		_, err := node.Call[struct{}](ctx, s.node, addressIn(carts, i), fill{Number: int64(i), Size: int64(s.size)})

		return err
	})
	if err != nil {
		return fmt.Errorf("create carts: %w", err)
	}

	return nil
}

var errMissingEntry = errors.New("a cart is missing from the map")

// write increments a counter in a random cart.
func (s *shopper) write(ctx context.Context) error {
	_, err := node.Call[total](ctx, s.node, addressIn(carts, rand.IntN(s.carts)), add{By: 1})

	return err
}

// read returns a summary of cart i.
func (s *shopper) read(ctx context.Context, i int) (receipt, error) {
	if s.entries == nil {
		return node.Call[receipt](ctx, s.node, addressIn(carts, i), inspect{})
	}

	c, found, err := s.entries.Get(ctx, strconv.Itoa(i))
	if err == nil && !found {
		err = errMissingEntry
	}

	return c.receipt(), err
}

// verify reads the first n carts and compares them with those created. It returns the time of the reads alone.
func (s *shopper) verify(ctx context.Context, callers, n int, converted bool) (time.Duration, error) {
	replies, began := make([]receipt, n), time.Now()

	err := each(ctx, callers, n, func(ctx context.Context, i int) (err error) {
		replies[i], err = s.read(ctx, i)

		return err
	})
	if err != nil {
		return 0, fmt.Errorf("read carts: %w", err)
	}

	took := time.Since(began)

	for i, got := range replies {
		c := newCart(int64(i), s.size)

		want := c.receipt()
		if converted {
			want.Currency = cartCurrency
		}

		if got != want {
			return 0, fmt.Errorf("cart %d replied %+v after the move, want %+v", i, got, want)
		}
	}

	return took, nil
}
