package httpapi

import (
	"net/http"

	"github.com/segue-cluster/segue"
	"github.com/segue-cluster/segue/admin"
	"github.com/segue-cluster/segue/internal/httpapi/apiwire"
)

// NoTable describes a node without an ownership table. That alone does not show whether its cluster has ever formed.
const NoTable = "this node has not received the Raft log: its cluster is still forming, is unreachable or has lost its quorum"

func (a *adminHandler) place(r *http.Request) (admin.Place, error) {
	if err := noQuery(r); err != nil {
		return admin.Place{}, err
	}

	addr, _, err := parseProcessPath(r.URL.EscapedPath(), apiwire.PlacePrefix, "kind", "key")
	if err != nil {
		return admin.Place{}, err
	}

	p, ok := a.b.Place(addr)
	if !ok {
		return admin.Place{}, problem(segue.ErrNoLeader.Code(), NoTable)
	}

	return p, nil
}
