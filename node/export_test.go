package node

import (
	"context"
	"time"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/handoff"
	"github.com/segue-cluster/segue/internal/cluster/ownership"
	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/node/internal/calls/router"
	"github.com/segue-cluster/segue/node/internal/release/preflight"
)

// Rest makes a node forget what it does after some minutes without a call.
func Rest(n *Node) {
	for i := range n.cluster.Shards() {
		n.core.Lifecycle.Driver().Inspect(segue.ShardID(i), func(r *handoff.Replica) { r.Sweep(n.cfg.Clock() + int64(handoff.IDRetention)) })
	}

	n.calls.Router.Sessions.Sweep(time.Now().Add(router.SessionIdle + time.Second))
	n.process.Host.Sweep()
}

// Begin starts a rollout, as an operator's request does.
func Begin(
	ctx context.Context, n *Node, decide func(t *ownership.Table) (ownership.RolloutStart, segue.Revision, error),
) (segue.Revision, error) {
	return n.operate.API.Begin(ctx, decide)
}

// Met returns how many other nodes are known by their schemas.
func Met(n *Node) (count int) {
	n.core.Peers.Manifests.Range(func(any, any) bool {
		count++

		return true
	})

	return count
}

// Advance takes a decision about a rollout, as an operator's request does.
func Advance(ctx context.Context, n *Node, decide func(t *ownership.Table) (ownership.RolloutAdvance, bool, error)) error {
	return n.operate.API.Advance(ctx, decide)
}

// LimitClients simulates an open-file limit for a node that does not run yet.
func LimitClients(n *Node, files uint64) *httpapi.Lobby {
	n.connLimiter = httpapi.NewLobby(files, n.log)

	return n.connLimiter
}

// AgeCertificate lets the files of the certificate be read at its next use.
func (c Config) AgeCertificate() {
	c.certificate.mu.Lock()
	defer c.certificate.mu.Unlock()

	c.certificate.read = time.Time{}
}

// BackendOf returns the backend of a node's admin API.
func BackendOf(n *Node) httpapi.AdminBackend { return n.operate.API }

// PreflightOf returns the part of a node that serves rehearsals.
func PreflightOf(n *Node) *preflight.Checker { return n.release.Preflight }

// ClusterNodeID returns the ID of a node.
func ClusterNodeID(n *Node) segue.NodeID { return n.cluster.ID() }

// ForgeUpdate passes a frame to a mirror as if its owner had sent it, and discards the answer.
func ForgeUpdate(n *Node, f handoff.Frame) {
	n.core.Lifecycle.Driver().Inspect(f.Shard, func(r *handoff.Replica) {
		f.Session = r.View().MirrorSession
		r.Frame(&f, n.core.Lifecycle.Moment(), new(handoff.Effects))
	})
}

// Connections returns the clients that the resources gate allows for.
func Connections(n *Node) int { return n.release.Gates.Meter.Connections() }
