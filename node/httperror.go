package node

import (
	"net/http"

	"github.com/segue-cluster/segue/internal/httpapi"
	"github.com/segue-cluster/segue/node/internal/calls/gateway"
)

// WriteError answers an HTTP request with the error of a call, which must not be nil. The status, the header
// Retry-After and the JSON body are those of the gateway.
//
// An error that is declared with [Errors] keeps its status, code, data and own text, but not what the handler has wrapped
// around it or joined to it. The text of any other may quote a state, a panic or the names of nodes. The full text goes only to
// the node's log: as an error if Segue does not know it, at info level if it is a handler's undeclared error, and otherwise at debug level.
func (n *Node) WriteError(w http.ResponseWriter, r *http.Request, err error) {
	p := gateway.Redact(err)

	n.log.Log(r.Context(), httpapi.LevelOf(p.Code), "request failed", "route", r.Pattern, "err", err)
	httpapi.WriteProblem(w, p)
}
