package transport_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/internal/net/transport"
)

// Inbound and outbound connections are closed once their cookie is no longer accepted, and not before.
func TestRecheck(t *testing.T) {
	t.Parallel()

	before, after := cluster(t), cluster(t)
	here, there := segue.NodeID{1}, segue.NodeID{2}

	for _, dials := range []bool{false, true} {
		t.Run(fmt.Sprintf("dials: %v", dials), func(t *testing.T) {
			t.Parallel()

			ring, err := identity.NewRing(here, before)
			if err != nil {
				t.Fatal(err)
			}

			changing := func(c *transport.Config) { c.Identity = ring }

			var server, client, changed *peer

			to := here

			if dials {
				to = there
				server = start(t, before, there)
				client = dialer(t, before, here, server.Addr(), changing)
				changed = client
			} else {
				server = start(t, before, here, changing)
				client = dialer(t, before, there, server.Addr())
				changed = server
			}

			ctx, cancel := context.WithTimeout(t.Context(), soon)
			defer cancel()

			conn, err := client.Dial(ctx, to, transport.RPC)
			if err == nil {
				err = ping(conn)
			}

			if err != nil {
				t.Fatal(err)
			}

			for _, step := range []struct {
				keys   []*identity.Keys
				closed int
			}{{[]*identity.Keys{after, before}, 0}, {[]*identity.Keys{after}, 1}, {[]*identity.Keys{after}, 0}} {
				if err := ring.Set(step.keys...); err != nil {
					t.Fatal(err)
				}

				if n := changed.Recheck(); n != step.closed {
					t.Errorf("with %v: Recheck() = %d, want %d", step.keys, n, step.closed)
				}

				if works := ping(conn) == nil; works != (len(step.keys) == 2) {
					t.Errorf("with %v: the connection works: %v", step.keys, works)
				}
			}

			_ = conn.Close()

			if err := client.call(t, to); err == nil {
				t.Error("a new connection with the old cookie works")
			}
		})
	}
}
