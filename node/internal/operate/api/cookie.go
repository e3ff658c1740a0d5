package api

import (
	"context"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/cluster/cookie"
)

// Cookies implements [httpapi.AdminBackend].
func (b *Backend) Cookies(ctx context.Context) admin.Cookies {
	return cookiesOf(0, b.Cluster.Cookies(ctx))
}

// RotateCookie implements [httpapi.AdminBackend].
func (b *Backend) RotateCookie(ctx context.Context, without []segue.NodeID) (admin.Cookies, error) {
	step, nodes, err := b.Cluster.RotateCookie(ctx, without...)

	return cookiesOf(step, nodes), err
}

func cookiesOf(step cookie.Step, nodes []cookie.Node) admin.Cookies {
	c := admin.Cookies{}
	if step != 0 {
		c.Step = step.String()
	}

	for i := range nodes {
		n := &nodes[i]
		c.Nodes = append(c.Nodes, admin.CookieNode{
			Node: n.Name, ID: n.ID, Uses: n.Uses, Accepts: n.Accepts, File: n.File, Next: n.Next, Problem: n.Problem,
		})
	}

	return c
}
