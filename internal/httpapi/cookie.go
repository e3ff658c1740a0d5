package httpapi

import (
	"context"
	"net/http"
	"slices"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
)

func normalizeCookies(c admin.Cookies) admin.Cookies {
	c.Nodes = list(slices.Clone(c.Nodes))
	for i := range c.Nodes {
		c.Nodes[i].Accepts = list(c.Nodes[i].Accepts)
	}

	return c
}

func (a *adminHandler) cookies(r *http.Request) (admin.Cookies, error) {
	return normalizeCookies(a.b.Cookies(r.Context())), noQuery(r)
}

func (a *adminHandler) rotateCookie(ctx context.Context, in *inbox[admin.RotateRequest]) (admin.Cookies, error) {
	var req admin.RotateRequest
	if err := in.decode(&req); err != nil {
		return admin.Cookies{}, err
	}

	var without []segue.NodeID

	if len(req.Without) > 0 {
		members := a.b.Members(ctx)

		for _, ref := range req.Without {
			id, err := findMember(members, ref)
			if err != nil {
				return admin.Cookies{}, err
			}

			without = append(without, id)
		}
	}

	c, err := a.b.RotateCookie(ctx, without)

	return normalizeCookies(c), err
}
