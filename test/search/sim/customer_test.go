//go:build scenarios || simulation

package sim_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/node"
)

// A customer is the only client of one wallet, and checks the invariant: every reply
// contains everything that was acknowledged before. A wallet may be unavailable, but a loss
// is a violation whether or not the cluster reports it.
type customer struct {
	openWallet

	o *platform

	mu   sync.Mutex // guards the fields below
	sent int
	last statement
}

func (c *customer) String() string { return fmt.Sprintf("wallet %+v", c.openWallet) }

func (c *customer) call(ctx context.Context, message any) (statement, error) {
	n := c.o.endpoint()
	if n == nil {
		return statement{}, errors.New("no node is ready")
	}

	return node.Call[statement](ctx, n, fmt.Sprint(walletName, "/", c.Number), message)
}

func (c *customer) open(ctx context.Context) (err error) {
	c.last, err = c.call(ctx, c.openWallet)

	return err
}

// deposit returns an error if the wallet is unavailable.
func (c *customer) deposit(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()

	c.mu.Lock()
	c.sent++
	id, before := c.sent, c.last
	c.mu.Unlock()

	got, err := c.call(ctx, deposit{id})
	if errors.Is(err, segue.ErrProcessLost) {
		c.o.w.violate("%v is lost: %v", c, err)
	}

	if err != nil {
		return fmt.Errorf("%v: %w", c, err)
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	// Concurrent replies may arrive out of order, but one must be a prefix of the other.
	common := min(len(got.Deposits), len(c.last.Deposits))

	switch {
	case got.Fixed != before.Fixed, len(got.Deposits) <= len(before.Deposits), !slices.Equal(got.Deposits[:common], c.last.Deposits[:common]):
		c.o.w.violate("%v is %v after %v was acknowledged", c, got, c.last)
	case len(slices.Compact(slices.Sorted(slices.Values(got.Deposits)))) != len(got.Deposits):
		c.o.w.violate("%v has a deposit twice: %v", c, got)
	case len(got.Deposits) > common:
		c.last = got
	}

	return nil
}

// readableBy reports whether a release can serve the wallet.
func (c *customer) readableBy(release string) bool { return !c.Euros || release != dollarRelease }
