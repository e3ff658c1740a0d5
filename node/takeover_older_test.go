package node_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/internal/cluster/gossip"
	"github.com/segue-cluster/segue/internal/cluster/identity"
	"github.com/segue-cluster/segue/internal/testkit/fleet/fleettest"
	"github.com/segue-cluster/segue/node/internal/takeover"
)

// runOlderInstance runs the takeover socket and the gossip of a member that speaks protocol 9, until the test ends.
func runOlderInstance(t *testing.T, cookieFile, socket string) {
	t.Helper()

	cookie, err := identity.ReadCookieFile(cookieFile, identity.RequireStrong)
	fleettest.Must(t, err)

	keys, err := identity.Derive(cookie, "test")
	fleettest.Must(t, err)

	member, err := gossip.New(gossip.Config{
		Name: segue.NodeName{App: "test", Release: "1.0.0", Host: "old"}, Start: 1, Bind: "127.0.0.1:0", Cluster: keys.Cluster(),
		Key: keys.GossipKey(), Meta: gossip.Meta{Node: segue.NodeID{1}, Release: "1.0.0", ProtoMin: 1, ProtoMax: 9},
	})
	fleettest.Must(t, err)

	sockets, err := takeover.New(t.Context(), takeover.Config{Path: socket, ReadyTimeout: time.Hour, Note: member.Addr().String})
	fleettest.Must(t, err)

	var running sync.WaitGroup

	running.Go(func() { _ = member.Run(t.Context()) })
	running.Go(func() { _ = sockets.Run(t.Context()) })
	t.Cleanup(func() {
		running.Wait()
		sockets.Close()
	})
}

// The refusal advises to deploy the previous version first, so the refused instance must not hold up that one.
func TestInstanceBesideAnOlderVersionStandsAside(t *testing.T) {
	t.Parallel()

	c, cfg := newLoopbackNodes(t), instanceOf(t)("refused", "1.0.1")
	runOlderInstance(t, c.CookieFile(), cfg.Takeover)

	refused := c.Launch(cfg)
	c.Await("the instance names the way", func() bool { return refused.Log.Has("deploy Segue 0.7.0 first") })

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	next, err := takeover.New(ctx, takeover.Config{Path: cfg.Takeover})
	if err != nil {
		t.Fatalf("the next instance does not get its turn: %v", err)
	}

	fleettest.Must(t, next.Close())
}
