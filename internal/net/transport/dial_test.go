package transport_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/internal/net/transport"
	"github.com/segue-cluster/segue/internal/testkit/memnet"
)

// The dialer refuses an unacceptable introduction.
func TestIntroductionRefusedByDialler(t *testing.T) {
	keys := cluster(t)
	a := start(t, keys, nodeA)

	b := dialer(t, keys, nodeB, a.Addr(), func(c *transport.Config) {
		c.Check = func(string, transport.Intro) error { return fmt.Errorf("%w: too old", segue.ErrFenced) }
	})

	if err := b.call(t, nodeA); !errors.Is(err, segue.ErrFenced) || strings.Contains(err.Error(), "the peer refused") {
		t.Errorf("Dial = %v, want the dialler's own %v", err, segue.ErrFenced)
	}

	liar := start(t, keys, nodeA, says(func(i *transport.Intro) { i.Node = nodeB }))
	if err := dialer(t, keys, nodeB, liar.Addr()).call(t, nodeA); !errors.Is(err, segue.ErrBadRequest) {
		t.Errorf("Dial of a node that gives another id = %v, want %v", err, segue.ErrBadRequest)
	}
}

func TestOwnIntroductionIsChecked(t *testing.T) {
	keys := cluster(t)
	a := start(t, keys, nodeA)

	for name, change := range map[string]func(*transport.Intro){
		"names no node":     func(i *transport.Intro) { i.Node = segue.NodeID{} },
		"node name has 161": func(i *transport.Intro) { i.Name = strings.Repeat("n", 161) },
		"build has 257":     func(i *transport.Intro) { i.Build = strings.Repeat("b", 257) },
		"range 4 to 3":      func(i *transport.Intro) { i.ProtoMin = 4 },
	} {
		err := dialer(t, keys, nodeB, a.Addr(), says(change)).call(t, nodeA)
		if err == nil || !strings.Contains(err.Error(), "local introduction") || !strings.Contains(err.Error(), name) {
			t.Errorf("Dial = %v, want an error about the own introduction with %q", err, name)
		}
	}
}

func TestDialFailures(t *testing.T) {
	keys := cluster(t)
	a := start(t, keys, nodeA, reservedPort(t))
	b := dialer(t, keys, nodeB, a.Addr())

	if err := b.call(t, nodeB); !errors.Is(err, identity.ErrWrongNode) ||
		!strings.Contains(err.Error(), "dialled node "+nodeB.String()+" but reached node "+nodeA.String()) {
		t.Errorf("Dial of another node = %v, want %v", err, identity.ErrWrongNode)
	}

	if err := b.call(t, segue.NodeID{}); !errors.Is(err, segue.ErrBadRequest) {
		t.Errorf("Dial of no node = %v, want %v", err, segue.ErrBadRequest)
	}

	if _, err := b.Dial(t.Context(), nodeA, transport.Handoff); !errors.Is(err, segue.ErrUnsupported) {
		t.Errorf("Dial for a protocol that is not served = %v, want %v", err, segue.ErrUnsupported)
	}

	lost := build(t, configOf(t, keys, nodeB))
	if err := lost.call(t, nodeA); !errors.Is(err, segue.ErrRetry) || !strings.Contains(err.Error(), "no known address") {
		t.Errorf("Dial without an address = %v, want %v", err, segue.ErrRetry)
	}

	a.stop()

	if err := b.call(t, nodeA); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("Dial of a port that is closed = %v, want %v", err, syscall.ECONNREFUSED)
	}
}

// A peer that takes the connection and then says nothing.
func TestDialDoesNotWaitForEver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New()

		l, err := network.Host("10.0.0.1").Listen(":7947") // connections wait in its backlog
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()

		keys := cluster(t)
		hasty := dialer(t, keys, nodeB, l.Addr(), on(network.Host("10.0.0.2")),
			func(c *transport.Config) { c.HandshakeTimeout = 50 * time.Millisecond })

		if err := hasty.call(t, nodeA); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "no response within 50ms") {
			t.Errorf("Dial of a silent peer = %v, want %v within the limit", err, context.DeadlineExceeded)
		}

		patient := dialer(t, keys, nodeB, l.Addr(), on(network.Host("10.0.0.3")))
		why := errors.New("the caller gave up")

		ctx, cancel := context.WithCancelCause(t.Context())
		began := time.Now()

		time.AfterFunc(time.Second, func() { cancel(why) })

		if _, err := patient.Dial(ctx, nodeA, transport.RPC); !errors.Is(err, why) || time.Since(began) != time.Second {
			t.Errorf("Dial whose context ends after 1s = %v after %v, want its cause at once", err, time.Since(began))
		}
	})
}
